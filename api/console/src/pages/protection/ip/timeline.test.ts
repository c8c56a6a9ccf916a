import { expect, test } from 'vitest';
import { timelineOf, type Entry } from './timeline';

function entry(index: number, ...events: [kind: string, field: string, value: string][]): Entry {
  return {
    index,
    at: '2026-01-02T03:00:00Z',
    command: '00',
    by: null,
    caused_by: null,
    host: { id: '1', name: 'zagreb' },
    events: events.map(([kind, name, value]) => ({
      kind,
      class: 'control',
      observed_at: '2026-01-02T03:00:00Z',
      sentence: '',
      subjects: [],
      fields: [{ name, value }],
    })),
  };
}

test('attacks without a decision between them are one scene', () => {
  const attack = ['AttackObserved', 'source', '203.0.113.9'] as [string, string, string];
  const block = ['AddressBlocked', 'source', '203.0.113.9'] as [string, string, string];
  const timeline = timelineOf(
    [entry(9, attack), entry(8, attack), entry(7, attack, block), entry(6, attack)],
    '203.0.113.9',
  );
  expect(timeline.map(({ index, entries }) => [index, entries])).toEqual([
    [9, 2],
    [7, 1],
    [6, 1],
  ]);
});

test('an entry about many addresses shows what is about this one, or about its network', () => {
  const many = entry(
    5,
    ['AddressBlocked', 'source', '203.0.113.8'],
    ['AddressBlocked', 'source', '203.0.113.9'],
  );
  const denied = entry(
    4,
    ['AddressDenied', 'network', '203.0.113.0/24'],
    ['AddressDenied', 'network', '198.51.100.7/32'],
  );
  expect(
    timelineOf([many, denied], '203.0.113.9').map(({ events }) =>
      events.map(({ fields }) => fields[0]?.value),
    ),
  ).toEqual([['203.0.113.9'], ['203.0.113.0/24']]);
});
