import { expect, test } from 'vitest';
import { byCause, costOf, lengthOf, type Outage } from './groups';

const outage = (host: string, minute: number, more: Partial<Outage> = {}) =>
  ({
    host: { id: host, name: host },
    cause: 'host_down',
    from: `2026-01-02T03:${minute}:00Z`,
    until: `2026-01-02T03:${minute}:28Z`,
    seconds: 28,
    lost_since: null,
    lost_seconds: null,
    ...more,
  }) as Outage;

test('the servers of one dead host are one row, with the worst of their figures', () => {
  const groups = byCause([
    outage('1', 50, { seconds: 31, lost_seconds: 20, calls_cut: 1, phones: 3, phones_back: 3 }),
    outage('2', 50),
    outage('1', 49, { lost_seconds: 50, calls_cut: 2, phones: 2, phones_back: 2 }),
    outage('1', 10),
  ]);
  expect(groups.map((group) => [group.length, lengthOf(group), costOf(group, 0)])).toEqual([
    [2, 'up to 31 s', 'Changes of up to 50 s are missing. 3 calls were cut. All 5 phones are back.'],
    [1, '28 s', ''],
    [1, '28 s', ''],
  ]);
});
