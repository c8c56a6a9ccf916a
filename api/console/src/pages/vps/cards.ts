/** The network cards of a server, and what a change of an address does to them. Pure. */

import type { Nic, Vps } from '../compute/dto';

export const MAX_CARDS = 8;
export const MAX_ADDRESSES = 32;

/** The primary address comes first. */
export const addressesOf = ({ nics }: Pick<Vps, 'nics'>): string[] => nics.flatMap((card) => card.addresses.map(({ address }) => address));

export const networksOf = ({ nics }: Pick<Vps, 'nics'>): string[] => [...new Set(nics.flatMap((card) => card.addresses.map(({ network }) => network)))];

/** The card that has only this address, and so is removed with it. */
export const cardOfOnly = (nics: Nic[], address: string | null): Nic | undefined => nics.find(({ addresses }) => addresses.length === 1 && addresses[0]?.address === address);

export interface Placement {
  /** Null for a new card. */
  card: Nic | null;
  /** The card that loses its last address. */
  removed: Nic | null;
}

/** Where the host puts an address of this network, in place of `old` if there is one. The bridge is null if the user cannot list the network. */
export function placement(nics: Nic[], network: string, bridge: string | null, old: string | null): Placement {
  const onBridge = nics.find((card) => (bridge !== null && card.bridge === bridge) || card.addresses.some((own) => own.network === network));
  const emptied = cardOfOnly(nics, old) ?? null;
  // A card follows its only address to a new bridge, so that it keeps its MAC address.
  const card = onBridge ?? emptied;
  return { card, removed: emptied === card ? null : emptied };
}
