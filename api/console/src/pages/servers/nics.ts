/** The NICs of a server, and what a change of an address does to them. Pure. */

import type { Nic, Server } from '../compute/dto';
import { isOnLink, type Link } from '../compute/link';

export const MAX_NICS = 8;
export const MAX_ADDRESSES = 32;

/** The primary address comes first. */
export const addressesOf = ({ nics }: Pick<Server, 'nics'>): string[] =>
  nics.flatMap((nic) => nic.addresses.map(({ address }) => address));

export const networksOf = ({ nics }: Pick<Server, 'nics'>): string[] => [
  ...new Set(nics.flatMap((nic) => nic.addresses.map(({ network }) => network))),
];

/** The NIC that has only this address, and so is removed with it. */
export const nicWithOnly = (nics: Nic[], address: string | null): Nic | undefined =>
  nics.find(({ addresses }) => addresses.length === 1 && addresses[0]?.address === address);

export interface Placement {
  /** Null for a new NIC. */
  nic: Nic | null;
  /** The NIC that loses its last address. */
  removed: Nic | null;
}

/**
 * Where the host puts an address of this network, in place of `old` if there is one. The link is
 * null if the user cannot list the network.
 */
export function placement(nics: Nic[], network: string, link: Link | null, old: string | null): Placement {
  const onLink = nics.find(
    (nic) =>
      (link !== null && isOnLink(nic, link)) || nic.addresses.some((entry) => entry.network === network),
  );
  const emptied = nicWithOnly(nics, old) ?? null;
  // A NIC follows its only address to a new link, so that it keeps its MAC address.
  const nic = onLink ?? emptied;
  return { nic, removed: emptied === nic ? null : emptied };
}
