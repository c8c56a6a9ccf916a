/** What replication and backups need from the administrator. Pure. */

import { words } from '../../words';
import type { Need } from '../../lib/dashboard-needs';
import type { Job, Vps } from './dto';

const MAX_NAMES = 3;

type JobFacts = Pick<Job, 'name' | 'kind' | 'enabled' | 'slow_link' | 'cycle_too_short' | 'without_servers' | 'last_run'>;
type VpsFacts = Pick<Vps, 'id' | 'name' | 'state' | 'recovery' | 'exposure'>;

export const jobPage = ({ name, kind }: Pick<Job, 'name' | 'kind'>): string => `${kind === 'backup' ? '/backups' : '/replication'}?job=${name}`;

export function copyNeeds(jobs: readonly JobFacts[], servers: readonly VpsFacts[]): Need[] {
  const say = words.compute.needs;
  return [
    ...ofServers('failed', servers.filter(({ state }) => state === 'failed'), say.failed, say.failedMore),
    ...Object.entries(words.compute.exposures).flatMap(([code, { what, why }]) => ofServers(code, servers.filter(({ exposure }) => exposure?.code === code), what, why)),
    ...jobs.filter(({ enabled }) => enabled).flatMap(ofJob),
    ...ofServers('late', servers.filter(({ recovery }) => recovery?.late), say.late, say.lateMore),
  ];
}

function ofJob(job: JobFacts): Need[] {
  const say = words.compute.needs;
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

function ofServers(trouble: string, servers: readonly VpsFacts[], what: (names: string) => string, why: string): Need[] {
  const [first] = servers;
  if (first === undefined) return [];
  const names = servers.slice(0, MAX_NAMES).map(({ name }) => name);
  if (servers.length > MAX_NAMES) names.push(words.dashboard.needs.more(servers.length - MAX_NAMES));
  const part = trouble === 'failed' ? 'overview' : 'recovery';
  const href = servers.length === 1 ? `/vps/${first.id}?part=${part}` : '/vps';
  return [{ key: `servers ${trouble}`, tone: 'warn', what: what(new Intl.ListFormat(words.locale).format(names)), why, todo: words.compute.needs.seeServers(servers.length), href }];
}
