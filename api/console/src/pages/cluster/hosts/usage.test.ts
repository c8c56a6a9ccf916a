import { expect, test } from 'vitest';
import { sampleHost } from '../../../lib/samples';
import { fullestPool, sorted, type Row, type Usage } from './usage';

const row = (name: string, booked: number, bookable: number | null): Row => ({
  host: sampleHost({ name, status: bookable === null ? 'inactive' : 'active' }),
  usage: { booked_memory_bytes: booked, bookable_memory_bytes: bookable, health: { down: 0 } } as Usage,
});

test.each([
  [null, 'h3 h2 h10'],
  ['-booked', 'h10 h2 h3'],
  ['booked', 'h2 h10 h3'],
  ['-name', 'h10 h3 h2'],
  ['nonsense', 'h2 h3 h10'],
])('hosts by %s are %s', (sort, names) => {
  const rows = [row('h10', 7, 8), row('h3', 9, null), row('h2', 16, 64)];
  expect(
    sorted(rows, sort)
      .map(({ host }) => host.name)
      .join(' '),
  ).toBe(names);
});

test('the fullest pool counts, of those whose size is known', () => {
  const pools = [
    { name: 'large', total_bytes: 100, free_bytes: 50 },
    { name: 'gone', total_bytes: null, free_bytes: null },
    { name: 'small', total_bytes: 10, free_bytes: 1 },
  ];
  expect(fullestPool({ pools } as Usage)).toEqual({ name: 'small', used: 9, max: 10 });
});
