import { expect, test } from 'vitest';
import { NOW, sampleServer } from '../../lib/samples';
import type { HostServers, Server } from '../compute/dto';
import { waitOf } from './wait';

const lost = sampleServer({ state: 'unknown', grace_seconds: 60 });
const wait = (change: Partial<HostServers['lease']>, server: Server = lost) =>
  waitOf(
    'host1',
    [server],
    { seconds: 15, unplugs: true, state: 'running', long_lease_until: null, ...change },
    NOW,
  ).text;

test('a takeover waits for the lease, and for the stop only if the host cannot unplug', () => {
  expect(wait({})).toContain('at most about 17 s');
  expect(wait({ unplugs: false })).toContain('about 1 min 25 s');
});

test('a long lease counts until its end, also while the server still shows as running', () => {
  expect(wait({ state: 'stopped', long_lease_until: '2026-01-02T03:58:00Z' }, sampleServer())).toContain(
    'in 58 min',
  );
  expect(wait({ state: 'stopped', long_lease_until: '2026-01-02T02:58:00Z' })).toContain(
    'at most about 17 s',
  );
});

test('a host that answers or has shut down is not waited for', () => {
  expect(wait({}, sampleServer())).toContain('does not wait for a lease');
  expect(wait({ state: 'shut_down' })).toContain('does not wait');
});

test('without a lease the takeover must be forced, and unknown terms give no figure', () => {
  const failover = { state: 'held', reason: 'no_lease', detail: '', not_before: null } as const;
  expect([wait({ seconds: 0 }), wait({}, { ...lost, failover })]).toEqual(
    Array(2).fill(expect.stringContaining('force the takeover')),
  );
  const manual: Server = { ...lost, safety: { ...lost.safety, taken_over: 'manual' } };
  expect(wait({}, manual)).toContain('force the takeover');
  expect(waitOf('host1', [lost], null, NOW).text).toBe(
    'If host1 does not answer, the takeover waits until its lease has ended.',
  );
});

test('a server that its gateway fences waits for no lease, and one that answers is a warning', () => {
  const stopped = { state: 'stopped', long_lease_until: '2026-01-02T03:58:00Z' } as const;
  expect(wait(stopped, { ...lost, fence: 'gateway' })).toContain('until it stops answering there');
  expect(wait({}, sampleServer({ fence: 'gateway', answers_standbys: true }))).toContain('ends its calls');
});
