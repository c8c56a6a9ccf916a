import { expect, test } from 'vitest';
import { sampleAffected as affected, sampleAlert as alert } from '../../lib/samples';
import { fateOf } from './affected';
import { detailOf, forOverview, isMendedByTakeover, matching, rowsOf } from './rows';

const host = { id: '1', name: 'host1' };

test('alike alerts share a row, which leads to all their servers', () => {
  const rows = rowsOf([...'abcde'].map((name) => alert('server-silent', 'server', name)));
  expect(rows.map(({ headline, link }) => [headline, link?.href])).toEqual([
    ['a, b, c, and 2 more do not answer.', '/servers?alert=server-silent'],
  ]);
});

test('a silenced alert has its own row, after the others', () => {
  const rows = rowsOf([
    alert('late-copy', 'server', 'a', { silenced_until: '2026-01-02T04:00:00Z' }),
    alert('late-copy', 'server', 'b'),
  ]);
  expect(rows.map(({ link }) => link?.href)).toEqual([
    '/servers/b?part=recovery',
    '/servers/a?part=recovery',
  ]);
});

test('each dead host leads to its servers, or to itself if it has none', () => {
  const rows = rowsOf([
    alert('host-inactive', 'host', '1', { servers: [{ id: 'v1', name: 'pbx1' }] }),
    alert('host-inactive', 'host', '2'),
  ]);
  expect(rows.map(({ link }) => link?.href)).toEqual(['/servers?host=1', '/hosts/2']);
});

test('a held failover leads to the servers of its host, and a stuck drain to its progress', () => {
  const servers = [{ id: 'v1', name: 'pbx1' }];
  const rows = rowsOf([
    alert('failover-held', 'host', '1', { servers }),
    alert('drain-stuck', 'host', '2', { servers }),
    alert('drain-stuck', 'host', '3', { servers }),
  ]);
  expect(rows.map(({ link }) => link?.href)).toEqual(['/servers?host=1', '/hosts/2', '/hosts/3']);
});

test('pools, jobs and named systems lead to their pages', () => {
  const job = alert('run-failed', 'job', 'nightly', {
    subject: { type: 'job', id: 'backup/nightly', name: 'nightly' },
  });
  const rows = rowsOf([
    alert('pool-gone', 'pool', 'fast', { host }),
    job,
    alert('system-silent', 'system', '192.0.2.1'),
    alert('phones-gone', 'system', '192.0.2.8/29'),
  ]);
  expect(rows.map(({ link }) => link?.href)).toEqual([
    `/storage?host=${host.id}`,
    '/backups?job=nightly',
    '/ip/192.0.2.1',
    '/settings/endpoints',
  ]);
  expect(rows[0]?.headline).toBe('The pool fast of host1 is gone.');
});

test('an unknown kind shows the headline of the host, and no command', () => {
  const rows = rowsOf([
    alert('constructor', 'server', 'a', { headline: 'a\u202e is odd' }),
    alert('constructor', 'server', 'b'),
  ]);
  expect(rows.map(({ headline, advice }) => headline + advice)).toEqual([
    String.raw`a\u202e is odd`,
    'a headline',
  ]);
});

test('a dead host counts the fates of its servers, and lists first those that wait', () => {
  const dead = alert('host-inactive', 'host', 'h2', {
    affected: [
      affected('a', 'moved', { to: host }),
      ...[...'bcd'].map((name) => affected(name, 'no_point')),
      affected('e', 'needs_person', { hold: 'no_room' }),
      affected('f', 'needs_person'),
    ],
  });
  const [row] = rowsOf([dead]);
  expect(row?.headline).toBe('h2 is down. 1 server is back, 2 wait for you, 3 have no replica.');
  expect(row?.affected.map(fateOf)).toEqual([
    'Waits for you: no host has room',
    'Waits for you',
    'No replica',
    'No replica',
    'No replica',
    'Back on host1',
  ]);
  expect(detailOf(dead)).toBeNull();
});

test('hosts with fates have a row each, and no text that repeats its table', () => {
  const down = [...'12'].map((id) =>
    alert('uplink-down', 'host', id, { affected: [affected(id, 'failing_over')] }),
  );
  expect(rowsOf(down)).toHaveLength(2);
  expect(down.map(detailOf)).toEqual(['a headline', 'a headline']);
});

test('a takeover of the host is offered only where it brings a server back', () => {
  const alerts = [
    alert('host-stalled', 'host', '1', { affected: [affected('a', 'needs_person')] }),
    alert('host-inactive', 'host', '1', { affected: [affected('a', 'moved'), affected('b', 'no_point')] }),
    alert('pool-gone', 'pool', 'fast', { host, affected: [affected('a', 'needs_person')] }),
    alert('uplink-down', 'host', '1', { affected: [affected('a', 'needs_person')] }),
  ];
  expect(alerts.map(isMendedByTakeover)).toEqual([true, false, false, false]);
});

test('alerts of servers get a table once the row cannot name them all', () => {
  const all = [...'abcd'].map((name) =>
    alert('no-copy', 'server', name, { affected: [affected(name, null)] }),
  );
  expect([all.slice(1), all].map((alerts) => rowsOf(alerts)[0]?.affected.length)).toEqual([0, 4]);
});

test('limits lead to their pages, and a server whose phones get no response has words of its own', () => {
  const rows = rowsOf([
    alert('server-disk-full', 'server', 'a'),
    alert('processes-at-limit', 'server', 'a'),
    alert('site-full', 'cluster', 'east'),
    alert('system-silent', 'server', 'a'),
  ]);
  expect(rows.map(({ link }) => link?.href)).toEqual([
    '/servers/a?part=storage',
    '/servers/a?part=limits',
    '/sites/east',
    '/servers/a',
  ]);
  expect(rows[3]?.headline).toBe('Phones of a get no response.');
});

test('a gap leads to the answer on the dashboard, and needs no English details', () => {
  const alerts = ['would-not-survive', 'safety-off', 'alerts-reach-nobody'].map((kind) =>
    alert(kind, 'cluster', ''),
  );
  expect(rowsOf(alerts).map(({ link }) => link?.href)).toEqual([
    '/recovery',
    '/recovery',
    '/settings/notifications',
  ]);
  expect(alerts.map(detailOf)).toEqual([null, null, null]);
});

test('the overview puts a dead host first, and leaves out notices and what its answers say', () => {
  const all = [
    alert('host-inactive', 'host', '1'),
    alert('alerts-reach-nobody', 'cluster', 'c'),
    alert('countries', 'host', '2', { severity: 'notice' }),
    alert('no-copy', 'server', 'v1'),
  ];
  expect(forOverview(all, true)).toEqual({ lost: [all[0]], rest: [all[3]] });
  expect(forOverview(all, false).rest).toEqual([all[1], all[3]]);
  expect(matching(all, 'Country')).toEqual([all[2]]);
});
