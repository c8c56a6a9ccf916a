import { expect, test } from 'vitest';
import { sampleHost } from '../../../lib/samples';
import { authorities, cannotLead, quorumOf } from './quorum';

const SILENT = { status: 'inactive', role: 'unknown', unknown_since: '2026-01-02T02:50:00.000000Z' } as const;
const hosts = (silent: number, total: number) =>
  Array.from({ length: total }, (_, index) =>
    sampleHost({
      id: String(index + 1),
      role: index === 0 ? 'leader' : 'follower',
      ...(index < total - silent ? {} : SILENT),
    }),
  );

test.each([
  [0, 1, 0],
  [0, 3, 1],
  [1, 3, 0],
  [0, 5, 2],
  [1, 5, 1],
  // The fourth host has no vote.
  [1, 4, 1],
])('with %i of %i hosts silent, %i more may fail', (silent, total, spare) => {
  expect(quorumOf({ hosts: hosts(silent, total), leader: '1' })).toMatchObject({ kind: 'led', spare });
});

test('without a leader it is an election or a missing majority', () => {
  expect(quorumOf({ hosts: hosts(1, 3), leader: null }).kind).toBe('electing');
  expect(quorumOf({ hosts: hosts(2, 3), leader: null }).kind).toBe('halted');
});

test('a few entries on their way are not a delay', () => {
  const behind = [sampleHost({ lag: 3 }), sampleHost({ id: '2', lag: 4000 })];
  expect(quorumOf({ hosts: behind, leader: '1' }).behind.map(({ id }) => id)).toEqual(['2']);
});

test('only a follower that is up to date can lead', () => {
  const reasons = [
    { role: 'leader' },
    { role: 'follower' },
    { role: 'learner' },
    { role: 'follower', witness: true },
    { role: 'follower', lag: 4000 },
    SILENT,
  ] as const;
  expect(reasons.map((change) => cannotLead(sampleHost(change)))).toEqual([
    'leads',
    null,
    'learner',
    'witness',
    'behind',
    'silent',
  ]);
});

test('the newest authority signs, and each has the hosts with its certificates', () => {
  const all = [sampleHost({ name: 'one', authority: 'aa' }), sampleHost({ name: 'two', authority: 'bb' })];
  expect(authorities({ authorities: ['aa', 'bb'], hosts: all })).toEqual([
    { hash: 'aa', signs: false, hosts: ['one'] },
    { hash: 'bb', signs: true, hosts: ['two'] },
  ]);
});
