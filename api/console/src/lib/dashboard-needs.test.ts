import { expect, test } from 'vitest';
import { needs, type Feed, type Task } from './dashboard-needs';
import type { Protection } from './dto';
import { NOW, sampleHost } from './samples';

const feed: Feed = {
  name: 'drop',
  url: 'https://feeds.example/drop.txt',
  lasts_seconds: 86_400,
  mode: 'enforce',
  by: 'ana',
  file: { entries: 9, left_out: 0, at: '2026-01-02T02:00:00Z', until: '2026-01-03T02:00:00Z', holds: true },
  failure: null,
  next_fetch: null,
};
const task: Task = { name: 'webhook', runs_on: 'leader', activity: 'waiting', runs: 3, last_run: null, problem: null };
const passed: Protection = {
  system: '192.0.2.5:5060',
  outcome: 'passed',
  detail: '',
  tester: '2',
  tested_at: '2026-01-01T04:00:00Z',
  passed_at: '2026-01-01T04:00:00Z',
};
const countries = { digest: '00', built_at: '2025-12-01T00:00:00Z', problem: '' };
const fine = sampleHost({ protection: [passed], geo: countries });

test('nothing is needed while hosts, tests, countries, feeds and tasks are fine', () => {
  expect(needs([fine], [feed], [task], NOW)).toEqual([]);
});

test('what is not protected comes before what is only old', () => {
  const hosts = [
    sampleHost({ id: '2', name: 'split', geo: { ...countries, built_at: '2025-10-01T00:00:00Z' } }),
    sampleHost({ id: '3', name: 'rijeka', protection: [{ ...passed, outcome: 'unprotected' }] }),
    sampleHost({ id: '4', name: 'osijek', status: 'inactive' }),
  ];
  expect(needs(hosts, [], [], NOW).map(({ tone, what }) => [tone, what])).toEqual([
    ['bad', 'osijek does not answer.'],
    ['bad', '192.0.2.5:5060 is not protected.'],
    ['warn', 'The country database is 93 days old.'],
  ]);
});

test('a test older than two days is named, with at most three systems', () => {
  const old = { ...passed, tested_at: '2025-12-30T00:00:00Z' };
  const protection = [5, 6, 7, 8, 9].map((n) => ({ ...old, system: `192.0.2.${n}:5060` }));
  expect(needs([sampleHost({ protection })], [], [], NOW)[0]?.what).toMatch(/^192\.0\.2\.5:5060, .*, and 2 more were last tested/);
});

test('a trouble is named once: by its feed or host, not by the background task as well', () => {
  const failing = { ...feed, failure: { since: '2026-01-02T02:00:00Z', reason: 'HTTP 404' } };
  const tasks = ['feed_downloads', 'geoip', 'selftest', 'webhook'].map((name) => ({ ...task, name, problem: 'no answer' }));
  expect(needs([fine], [failing], tasks, NOW).map(({ key }) => key)).toEqual(['feed drop', 'task webhook']);
});

test('failed messages and a failing server lead to the outbox', () => {
  const tasks = ['mail', 'webhook'].map((name) => ({ ...task, name, problem: 'no answer' }));
  const queues = { mail: { waiting: 4, failed: 1, error: 'no answer' }, webhook: { waiting: 0, failed: 2, error: null } };
  expect(needs([fine], [], tasks, NOW, null, queues).map(({ what, href }) => [what, href])).toEqual([
    ['The background task mail failed:', '/settings/notifications?part=outbox'],
    ['The background task webhook failed:', '/cluster'],
    ['3 messages could not be delivered.', '/settings/notifications?part=outbox'],
  ]);
});
