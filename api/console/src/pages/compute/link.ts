/** The bridge and the VLAN of a network: one NIC serves all networks that share both. Pure. */

import type { Network, Nic } from './dto';

export interface Link {
  bridge: string;
  /** The networks that are in another VLAN. */
  apart: string[];
}

/** Null if the network is not among those that the user can list. */
export function linkOf(
  network: string,
  networks: readonly Pick<Network, 'name' | 'bridge' | 'vlan'>[],
): Link | null {
  const match = networks.find(({ name }) => name === network);
  return match === undefined
    ? null
    : {
        bridge: match.bridge,
        apart: networks.filter(({ vlan }) => vlan !== match.vlan).map(({ name }) => name),
      };
}

export const isOnLink = (nic: Nic, { bridge, apart }: Link): boolean =>
  nic.bridge === bridge && !nic.addresses.some(({ network }) => apart.includes(network));
