import { expect, test } from 'vitest';
import { sampleAlert as alert } from '../../lib/samples';
import { rowsOf } from './rows';

const host = { id: '1', name: 'host1' };

test('alike alerts share a row, which leads to all their servers', () => {
  const rows = rowsOf([...'abcde'].map((name) => alert('server-silent', 'server', name)));
  expect(rows.map(({ what, link }) => [what, link?.href])).toEqual([
    ['a, b, c, and 2 more do not answer.', '/vps?alert=server-silent'],
  ]);
});

test('a silenced alert has its own row, after the others', () => {
  const rows = rowsOf([
    alert('late-copy', 'server', 'a', { silenced_until: '2026-01-02T04:00:00Z' }),
    alert('late-copy', 'server', 'b'),
  ]);
  expect(rows.map(({ link }) => link?.href)).toEqual(['/vps/b?part=recovery', '/vps/a?part=recovery']);
});

test('each dead host leads to its servers, or to itself if it has none', () => {
  const rows = rowsOf([
    alert('host-inactive', 'host', '1', { servers: [{ id: 'v1', name: 'pbx1' }] }),
    alert('host-inactive', 'host', '2'),
  ]);
  expect(rows.map(({ link }) => link?.href)).toEqual(['/vps?host=1', '/hosts?open=2']);
});

test('a held failover leads to the servers of its host, and a stuck drain to its progress', () => {
  const servers = [{ id: 'v1', name: 'pbx1' }];
  const rows = rowsOf([
    alert('failover-held', 'host', '1', { servers }),
    alert('drain-stuck', 'host', '2', { servers }),
    alert('drain-stuck', 'host', '3', { servers }),
  ]);
  expect(rows.map(({ link }) => link?.href)).toEqual(['/vps?host=1', '/hosts?open=2', '/hosts?open=3']);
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
  expect(rows[0]?.what).toBe('The pool fast of host1 is gone.');
});

test('an unknown kind shows the text of the host, and no command', () => {
  const rows = rowsOf([
    alert('constructor', 'server', 'a', { text: 'a\u202e is odd' }),
    alert('constructor', 'server', 'b'),
  ]);
  expect(rows.map(({ what, advice }) => what + advice)).toEqual([String.raw`a\u202e is odd`, 'a text']);
});
