/** How long a takeover will wait for the host that it takes servers from. Pure. */

import { words } from '../../words';
import { duration, instant } from '../../lib/countdown';
import { shortTime } from '../../lib/format';
import type { HostServers, Server } from '../compute/dto';

/**
 * A takeover waits this long beyond a lease. The value must match the cluster's rule for leases.
 */
const UNPLUG_MARGIN_SECONDS = 2;
const STOP_MARGIN_SECONDS = 10;

export interface Wait {
  text: string;
  /** Whether the user may do better not to take over, or must force it. */
  isWarning: boolean;
}

const hasNoLease = ({ failover, safety }: Server) =>
  failover ? failover.reason === 'no_lease' : safety.taken_over === 'manual';

/** `servers` are of one host. `lease` is null if that host's terms are unknown. */
export function waitOf(
  host: string,
  servers: readonly Server[],
  lease: HostServers['lease'] | null,
  now: number,
): Wait {
  const texts = words.failover.waits;
  const plain = (text: string) => ({ text, isWarning: false });
  const until = lease?.long_lease_until ?? null;
  const isFenced = servers.length > 0 && servers.every(({ fence }) => fence === 'gateway');
  if (servers.some(({ answers_standbys: answers }) => answers))
    return { text: texts.runsOn(host), isWarning: true };
  if (
    lease?.state !== 'stopped' &&
    lease?.state !== 'shut_down' &&
    servers.every(({ state }) => state !== 'unknown')
  )
    return plain(texts.answers(host));
  if (lease?.seconds === 0 || servers.some(hasNoLease)) return { text: texts.none(host), isWarning: true };
  if (isFenced && lease?.state !== 'shut_down') return plain(texts.claims);
  if (lease === null) return plain(texts.unknown(host));
  if (lease.state === 'shut_down') return plain(texts.shutDown(host));
  if (until !== null && now < instant(until))
    return { text: texts.long(host, shortTime(until, now), duration(instant(until) - now)), isWarning: true };
  if (lease.unplugs)
    return plain(texts.unplugs(host, duration((lease.seconds + UNPLUG_MARGIN_SECONDS) * 1000)));
  const grace = Math.max(0, ...servers.map((server) => server.grace_seconds));
  return plain(texts.stops(host, duration((lease.seconds + grace + STOP_MARGIN_SECONDS) * 1000)));
}
