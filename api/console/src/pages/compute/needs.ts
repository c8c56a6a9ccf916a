/** What servers, their copies and the pools need from the administrator. Pure. */

import { words } from '../../words';
import type { Need } from '../../lib/dashboard-needs';
import type { HostStorage, Job, Vps } from './dto';
import { isOnlyObserved } from './filter-mark';

const MAX_NAMES = 3;

type JobFacts = Pick<Job, 'name' | 'kind' | 'enabled' | 'slow_link' | 'cycle_too_short' | 'without_servers' | 'last_run'>;
type VpsFacts = Pick<Vps, 'id' | 'name' | 'state' | 'recovery' | 'exposure'>;
/** Where a need leads: to this tab of one server, or to this list of several. */
type Link = { part: string; list: string };

export const jobPage = ({ name, kind }: Pick<Job, 'name' | 'kind'>): string => `${kind === 'backup' ? '/backups' : '/replication'}?job=${name}`;

export function copyNeeds(jobs: readonly JobFacts[], servers: readonly VpsFacts[]): Need[] {
  const say = words.attention;
  return [
    ...ofServers('failed', servers.filter(({ state }) => state === 'failed'), say.failed, say.failedMore, { part: 'overview', list: '/vps' }),
    ...Object.entries(words.compute.exposures).flatMap(([code, { what, why }]) => ofServers(code, servers.filter(({ exposure }) => exposure?.code === code), what, why)),
    ...jobs.filter(({ enabled }) => enabled).flatMap(ofJob),
    ...ofServers('late', servers.filter(({ recovery }) => recovery?.late), say.late, say.lateMore),
  ];
}

/** What lets one server harm its neighbours: a pool without room, and forged packets. */
export function neighbourNeeds(hosts: readonly Pick<HostStorage, 'host' | 'pools'>[], servers: readonly Vps[]): Need[] {
  const say = words.attention;
  const drops = ({ filtered }: Vps) => filtered.some(({ dropped }) => dropped);
  const met = servers.filter(({ filtered }) => filtered.length > 0);
  const marked = (mark: string): Link => ({ part: 'limits', list: `/vps?q=${encodeURIComponent(mark)}` });
  const { filtered, observed } = words.compute.filterMarks;
  return [
    ...hosts.flatMap(ofPools),
    ...ofServers('dropped', met.filter(drops), say.dropped, say.droppedMore, marked(filtered)),
    ...ofServers('would drop', met.filter((vps) => !drops(vps)), say.wouldDrop, say.wouldDropMore, marked(filtered)),
    ...ofServers('observed', servers.filter(isOnlyObserved), say.observed, say.observedMore, marked(observed)),
  ];
}

function ofPools({ host, pools }: Pick<HostStorage, 'host' | 'pools'>): Need[] {
  const say = words.attention;
  const full = pools.filter((pool) => pool.nearly_full);
  return full.map(({ name }) => ({ key: `pool ${host.id} ${name}`, tone: 'warn', what: say.pool(name, host.name), why: say.poolMore, todo: say.seePools, href: '/storage' }));
}

function ofJob(job: JobFacts): Need[] {
  const say = words.attention;
  const { name, last_run: run } = job;
  const need = (key: string, what: string, why: string, more = ''): Need => ({ key: `${key} ${name}`, tone: 'warn', what, why, todo: say.seeJob, href: jobPage(job) + more });
  const hasFailed = run?.state === 'failed' || run?.state === 'completed_with_errors';
  return [
    ...(hasFailed ? [need('run', say.run(name), say.runMore, `&run=${run.id}`)] : []),
    ...(job.without_servers ? [need('empty', say.empty(name), say.emptyMore)] : []),
    ...(job.slow_link ? [need('link', say.link(name), say.linkMore)] : []),
    ...(job.cycle_too_short ? [need('cycle', say.cycle(name), say.cycleMore)] : []),
  ];
}

function ofServers(trouble: string, servers: readonly VpsFacts[], what: (names: string) => string, why: string, link: Link = { part: 'recovery', list: '/vps' }): Need[] {
  const [first] = servers;
  if (first === undefined) return [];
  const names = servers.slice(0, MAX_NAMES).map(({ name }) => name);
  if (servers.length > MAX_NAMES) names.push(words.dashboard.needs.more(servers.length - MAX_NAMES));
  const href = servers.length === 1 ? `/vps/${first.id}?part=${link.part}` : link.list;
  return [{ key: `servers ${trouble}`, tone: 'warn', what: what(new Intl.ListFormat(words.locale).format(names)), why, todo: words.attention.seeServers(servers.length), href }];
}
