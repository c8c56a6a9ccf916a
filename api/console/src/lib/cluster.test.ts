import { expect, test } from 'vitest';
import { words } from '../words';
import {
  blocking,
  caughtUp,
  enforcedOn,
  hostNotices,
  isResponding,
  protection,
  otherConsoles,
} from './cluster';
import type { Cluster } from './dto';
import { sampleBlock, sampleHost } from './samples';

const WATCHING = { firewall: { mode: 'watch-only', reason: 'no CAP_NET_ADMIN' } } as const;

function cluster(hosts: Cluster['hosts']): Cluster {
  const state_hash = { index: 20, hash: '00' };
  const now = '2026-01-02T03:00:00.000000Z';
  return {
    cluster_id: '00',
    leader: '1',
    removed: false,
    authorities: [],
    term: 1,
    commit: 20,
    applied: 20,
    state_hash,
    diverged: [],
    as_of: 20,
    now,
    hosts,
  };
}

test('a block holds where a firewall enforces and has come far enough', () => {
  const hosts = [
    sampleHost(),
    sampleHost({ id: '2', enforced: 19 }),
    sampleHost({ id: '3', ...WATCHING }),
    sampleHost({ id: '4', enforced: null }),
  ];
  expect(enforcedOn(sampleBlock({ log_index: 20 }), cluster(hosts))).toEqual(['1']);
});

test('what a silent host did before is not counted as what it does', () => {
  const silent = { unknown_since: '2026-01-02T02:50:00.000000Z', last_heard_ms: 600_000 };
  const hosts = [
    sampleHost(),
    sampleHost({ id: '2', status: 'unknown', ...silent }),
    sampleHost({ id: '3', status: 'inactive', ...silent }),
  ];
  expect(enforcedOn(sampleBlock({ log_index: 20 }), cluster(hosts))).toEqual(['1']);
  const unknown = hosts.filter((host) => !isResponding(host)).length;
  expect(words.cluster.sentence(3, blocking(hosts).length, unknown)).toBe('3 hosts, 1 blocking, 2 unknown');
  expect(words.cluster.sentence(3, 3, 0)).toBe('3 hosts, all blocking');
});

test('telephone systems that are not protected come first, and all of them', () => {
  const at = '2026-01-02T03:00:00.000000Z';
  const tested = (system: string, outcome: 'passed' | 'unprotected') => ({
    system,
    outcome,
    detail: '',
    tester: '2',
    tested_at: at,
    passed_at: at,
  });
  const passed = Array.from({ length: 9 }, (_, n) => tested(`192.0.2.${n}:5060`, 'passed'));
  const hosts = [
    sampleHost({ protection: passed }),
    sampleHost({ id: '2', protection: [tested('192.0.2.99:5060', 'unprotected')] }),
  ];
  const rows = protection(hosts);
  expect(rows.map(({ host }) => host.id)).toEqual(['2', '1', '1', '1', '1', '1']);
  expect(rows[0]?.test.outcome).toBe('unprotected');
});

test('without word of the hosts the list itself tells', () => {
  expect(enforcedOn(sampleBlock({ enforced_on: ['2', '3'] }), null)).toEqual(['2', '3']);
});

test('a host that only watches has unblocked once it has applied the release', () => {
  const hosts = [
    sampleHost({ id: '2', applied: 20, enforced: 19 }),
    sampleHost({ id: '3', enforced: null, applied: 20, ...WATCHING }),
  ];
  expect(caughtUp(hosts, 20).map((host) => host.id)).toEqual(['3']);
});

test('hosts that watch for one reason share one notice, a silent host is silent first', () => {
  const hosts = [
    sampleHost(),
    sampleHost({ id: '2', ...WATCHING }),
    sampleHost({ id: '3', ...WATCHING }),
    sampleHost({ id: '4', status: 'inactive', ...WATCHING }),
  ];
  expect(
    hostNotices(hosts).map((notice) => [notice.kind, notice.hosts.map((host) => host.id), notice.reason]),
  ).toEqual([
    ['watching', ['2', '3'], 'no CAP_NET_ADMIN'],
    ['silent', ['4'], null],
  ]);
});

test('the other consoles are those of hosts that answered, on the port of this one', () => {
  const hosts = [
    sampleHost({ this: true }),
    sampleHost({ name: 'b', address: '192.0.2.2:7400' }),
    sampleHost({ name: 'c', address: '[2001:db8::3]:7400' }),
    sampleHost({ status: 'inactive' }),
    sampleHost({ address: null }),
    sampleHost({ address: '127.0.0.1:7401' }),
  ];
  expect(otherConsoles(hosts, '8443')).toEqual([
    { name: 'b', origin: 'https://192.0.2.2:8443' },
    { name: 'c', origin: 'https://[2001:db8::3]:8443' },
  ]);
  expect(otherConsoles(hosts, '')[0]?.origin).toBe('https://192.0.2.2');
});
