/** What the console derives from the state of the hosts. Pure. */

import type { Block, Cluster, Host, Protection } from './dto';

/** Whether a host answers. The state of one that does not is out of date. */
export function isResponding(host: Host): boolean {
  return host.status === 'active';
}

/** Hosts that answer and whose firewall blocks. */
export function blocking(hosts: readonly Host[]): Host[] {
  return hosts.filter((host) => isResponding(host) && host.firewall.mode === 'enforcing');
}

/**
 * Counts the hosts that should block (all but witnesses), those that do, and those that are silent.
 */
export function blockers(hosts: readonly Host[]): [number, number, number] {
  const all = hosts.filter((host) => !host.witness);
  return [all.length, blocking(all).length, all.filter((host) => !isResponding(host)).length];
}

/** Hosts whose kernel enforces the log up to `index`. */
export function enforcing(hosts: readonly Host[], index: number): Host[] {
  return blocking(hosts).filter((host) => host.enforced !== null && host.enforced >= index);
}

/**
 * The hosts that enforce a block, by their newest reports if there are any, or else by the block's
 * own list.
 */
export function enforcedOn(block: Block, cluster: Cluster | null): string[] {
  if (cluster === null) return block.enforced_on ?? [];
  return enforcing(cluster.hosts, block.log_index).map((host) => host.id);
}

/**
 * Hosts that have carried out everything up to `index`; those that only watch have nothing to undo.
 */
export function caughtUp(hosts: readonly Host[], index: number): Host[] {
  return hosts.filter((host) => {
    const reached = host.firewall.mode === 'enforcing' ? host.enforced : host.applied;
    return reached !== null && reached >= index;
  });
}

/** The dashboard shows at most this many systems that passed their test, and all that did not. */
const MAX_PASSED = 5;

/** The tests of all telephone systems, failed ones first. */
export function protection(hosts: readonly Host[]): { host: Host; test: Protection }[] {
  const all = hosts.flatMap((host) => host.protection.map((test) => ({ host, test })));
  const passed = all.filter(({ test }) => test.outcome === 'passed');
  return [...all.filter(({ test }) => test.outcome !== 'passed'), ...passed.slice(0, MAX_PASSED)];
}

/** Finds the leader by the roles of the hosts. Returns null if none leads. */
export function leaderOf(hosts: readonly Host[]): string | null {
  return hosts.find((host) => host.role === 'leader')?.id ?? null;
}

/**
 * The consoles of the other hosts that answered last. Hosts report only their cluster address, so
 * each console is assumed to be there, on this console's `port`. A loopback address says nothing
 * about a console.
 */
export function otherConsoles(hosts: readonly Host[], port: string): { name: string; origin: string }[] {
  return hosts.flatMap((host) => {
    const address = /^([\d.]+|\[[\da-f:.]+\]):\d+$/i.exec(host.address ?? '')?.[1];
    if (host.this || !isResponding(host) || address === undefined || /^(?:127\.|\[::1\])/.test(address))
      return [];
    return { name: host.name, origin: `https://${address}${port === '' ? '' : `:${port}`}` };
  });
}

/** A full-width notice about hosts that do not protect. */
export interface HostNotice {
  kind: 'watching' | 'failing' | 'silent';
  hosts: Host[];
  reason: string | null;
}

/** One notice for all hosts with the same state and reason. */
export function hostNotices(hosts: readonly Host[]): HostNotice[] {
  const notices = new Map<string, HostNotice>();
  for (const host of hosts) {
    const kind = noticeKind(host);
    if (kind === null) continue;
    const reason = kind === 'silent' || host.firewall.reason === '' ? null : host.firewall.reason;
    const key = kind === 'failing' ? `${kind} ${host.id}` : `${kind} ${reason}`;
    const notice = notices.get(key);
    if (notice === undefined) notices.set(key, { kind, hosts: [host], reason });
    else notice.hosts.push(host);
  }
  return [...notices.values()];
}

function noticeKind(host: Host): HostNotice['kind'] | null {
  if (!isResponding(host)) return 'silent';
  if (host.witness) return null;
  if (host.firewall.mode === 'watch-only') return 'watching';
  if (host.firewall.mode === 'failing') return 'failing';
  return null;
}
