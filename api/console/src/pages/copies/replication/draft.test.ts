import { expect, test } from 'vitest';
import type { Job } from '../../compute/dto';
import { changedSettings, destination, failover, draftOf, type Draft } from './draft';

function sent(job: Partial<Job> | null, change: Partial<Draft>, kind: Job['kind'] = 'replication') {
  const before = draftOf(job as Job | null, kind);
  return failover({ ...before, ...change }, before, kind);
}

test('a new job fails over by itself with a cycle of five minutes or less, until the user has chosen', () => {
  expect([1, 5, 15].map((every) => sent(null, { every }).failover)).toEqual([
    'automatic',
    'automatic',
    undefined,
  ]);
  expect([
    sent(null, { every: 5, failover: 'manual' }),
    sent(null, { every: 60, failover: 'automatic' }),
  ]).toEqual([{}, { failover: 'automatic' }]);
  expect(sent(null, { every: 5 }, 'backup')).toEqual({});
});

test('a shorter cycle leaves the failover of an existing job as it is', () => {
  expect(sent({ failover: 'manual', every_minutes: 60 }, { every: 1 })).toEqual({});
});

test('the maximal age is sent only if it has changed, and an empty one is the usual one again', () => {
  const job = { failover: 'automatic', max_age_seconds: 3600 } as const;
  expect(['60m', '2h', ''].map((maxAge) => sent(job, { maxAge }))).toEqual([
    {},
    { max_age_seconds: 7200 },
    { max_age_seconds: null },
  ]);
  expect(() => sent(job, { maxAge: '30s' })).toThrow('“30s” is not a time from 1m to 31d');
});

test('a job to a site names the site, and has no failover even with a short cycle', () => {
  const draft = draftOf(null, 'replication', 'offsite');
  expect([
    destination(draft, 'replication'),
    destination({ ...draft, target: 'offsite' }, 'replication'),
  ]).toEqual([{ to_site: 'offsite' }, { to: 'offsite' }]);
  expect([
    sent(null, { target: draft.target, every: 1 }),
    sent({ to_site: 'offsite', failover: null, every_minutes: 60 }, { every: 1 }),
  ]).toEqual([{}, {}]);
});

test('a job whose target the cluster chooses keeps that, though all its copies are on one host', () => {
  const draft = draftOf(
    { to_auto: true, to: { id: '2', name: 'host2' }, to_site: null } as Job,
    'replication',
  );
  expect(destination(draft, 'replication')).toEqual({ to: 'auto' });
});

test('a job that follows the defaults sends its cycle only if the user has changed it', () => {
  const before = draftOf({ every_minutes: 5, to_site: null } as Job, 'replication');
  const cycles = [{ keep: '3' }, { every: 15 }].map((change) =>
    changedSettings({ ...before, ...change }, before, 'replication'),
  );
  expect(cycles[0]).toEqual({ enabled: true, keep: 3, limit_mbps: 0 });
  expect(cycles[1]).toMatchObject({ every_minutes: 15 });
});
