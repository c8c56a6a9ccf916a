import { expect, test } from 'vitest';
import type { HostStorage, Run, Vps } from './dto';
import { filterMark } from './filter-mark';
import { copyNeeds, neighbourNeeds } from './needs';

const job = { name: 'offsite', kind: 'replication', enabled: true, slow_link: false, cycle_too_short: false, without_servers: false, last_run: null } as const;
const run = (state: Run['state']) => ({ id: 'ab12', state }) as Run;
const server = (name: string, late: boolean) => ({ id: `id-${name}`, name, state: 'running', recovery: { late } }) as Vps;

test('good runs and fresh recovery points need nothing, nor does a paused job', () => {
  expect(copyNeeds([{ ...job, last_run: run('completed') }, { ...job, enabled: false, slow_link: true }], [server('pbx1', false)])).toEqual([]);
});

test('a failed run, a slow link and a late recovery point each lead to their page', () => {
  const jobs = [{ ...job, slow_link: true }, { ...job, name: 'nightly', kind: 'backup' as const, last_run: run('completed_with_errors') }];
  expect(copyNeeds(jobs, [server('pbx1', true)]).map(({ href }) => href)).toEqual(['/replication?job=offsite', '/backups?job=nightly&run=ab12', '/vps/id-pbx1?part=recovery']);
});

test('many late servers are one need', () => {
  const needs = copyNeeds([], [...'abcde'].map((name) => server(name, true)));
  expect(needs).toMatchObject([{ what: 'Late recovery point: a, b, c, and 2 more.', href: '/vps' }]);
});

test('a server that has lost its protection and a job without servers need attention', () => {
  const exposed = { ...server('pbx1', false), exposure: { code: 'on_target', detail: '' } } as Vps;
  expect(copyNeeds([{ ...job, without_servers: true }], [exposed]).map(({ what }) => what)).toEqual(['Not replicated: pbx1.', 'offsite has no server to copy.']);
});

const filtering = (name: string, filter: Vps['address_filter'], cards: number, ...dropped: boolean[]) =>
  ({ id: `id-${name}`, name, address_filter: filter, nics: Array(cards).fill({}), filtered: dropped.map((dropped) => ({ dropped })) }) as Vps;

test('a nearly full pool, filtered packets and a filter that only observes each lead to their page', () => {
  const host = { host: { id: '1', name: 'host1' }, pools: [{ name: 'fast', nearly_full: true }, { name: 'slow', nearly_full: false }] } as HostStorage;
  const servers = [filtering('a', 'on', 1, true), filtering('b', 'observe', 1, false), filtering('quiet', 'on', 1), filtering('router', 'off', 1), filtering('isolated', 'observe', 0)];
  expect(neighbourNeeds([host], servers).map(({ what, href }) => `${what} ${href}`)).toEqual([
    'The pool fast of host1 is nearly full. /storage',
    'The address filter drops packets of a. /vps/id-a?part=limits',
    'The address filter would drop packets of b. /vps/id-b?part=limits',
    'Forged addresses are only observed: b. /vps/id-b?part=limits',
  ]);
});

test('several observed servers lead to a search for what their rows say', () => {
  const servers = [filtering('a', 'observe', 1), filtering('b', 'observe', 2)];
  const [need] = neighbourNeeds([], servers);
  expect(servers.map((vps) => `/vps?q=${encodeURIComponent(filterMark(vps))}`)).toEqual([need?.href, need?.href]);
});
