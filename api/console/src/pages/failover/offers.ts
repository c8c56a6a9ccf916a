/** What can be done with all servers of a host. Pure. */

import type { HostServers } from '../compute/dto';

export type Offer = 'takeOverAll' | 'failBackAll' | 'drain' | 'drainAgain' | 'undrain';

export const isDrainAtWork = ({ drain }: HostServers): boolean =>
  drain.some(({ state }) => state === 'queued' || state === 'moving' || state === 'waiting_for_calls');

/**
 * `isDown` means that the host or its engine service does not answer. A host without servers gets
 * no offer.
 */
export function offers(host: HostServers, isDown: boolean): Offer[] {
  const { lease, draining, here, moved_away: away } = host;
  const isUp = !isDown && lease.state === 'running';
  const fits: Record<Offer, boolean> = {
    takeOverAll: !isUp && here > 0,
    failBackAll: isUp && away > 0 && !draining && !isDrainAtWork(host),
    drain: isUp && !draining && (here > 0 || lease.seconds > 0),
    drainAgain: isUp && draining && here > 0,
    undrain: draining,
  };
  return (Object.keys(fits) as Offer[]).filter((offer) => fits[offer]);
}
