/**
 * The address filter of a server: what a user may choose, and what allows a filtered packet. Pure.
 */

import type { Filtered, Network, Server } from '../../compute/dto';
import { isInRange } from './range';

export type Mode = Server['address_filter'];

/** A customer can only turn the filter on. */
export const modesFor = (present: Mode, isProvider: boolean): Mode[] =>
  (['on', 'observe', 'off'] as const).filter((mode) => isProvider || mode === 'on' || mode === present);

export type Remedy =
  | { kind: 'allow'; address: string }
  | { kind: 'filter_off' }
  | { kind: 'reach_console' | 'open'; network: string }
  | { kind: 'reach'; network: string; target: string };

export interface Rights {
  isProvider: boolean;
  editsServers: boolean;
  editsNetworks: boolean;
  /** The networks that the user can list. A customer can list only its own. */
  networks: readonly Pick<Network, 'name' | 'range'>[];
}

/** The change that lets such packets pass; null if there is none that this user may make. */
export function remedyFor(
  { kind, value, remedy }: Pick<Filtered, 'kind' | 'value'> & Partial<Pick<Filtered, 'remedy'>>,
  server: Pick<Server, 'network'>,
  rights: Rights,
): Remedy | null {
  const { isProvider, editsServers, editsNetworks, networks } = rights;
  const around = networks.find(({ range }) => value !== null && isInRange(value, range));
  switch (kind) {
    case 'address':
    case 'mac':
      return editsServers && value !== null && (isProvider || around !== undefined)
        ? { kind: 'allow', address: value }
        : null;
    case 'dhcp_answer':
    case 'router_advertisement':
    case 'other_protocol':
      return editsServers && isProvider ? { kind: 'filter_off' } : null;
    case 'console_port':
      return editsNetworks && server.network !== null
        ? { kind: 'reach_console', network: server.network }
        : null;
    case 'closed_network':
      return editsNetworks && around !== undefined ? { kind: 'open', network: around.name } : null;
    case 'host':
    case 'private_network': {
      // The host has chosen the network by the address's family, and how much to open.
      const [, network, target] = /set (\S+) --reach '?([^']+)/.exec(remedy ?? '') ?? [];
      return editsNetworks && isProvider && network !== undefined && target !== undefined
        ? { kind: 'reach', network, target }
        : null;
    }
    case 'peer_port':
      return null;
  }
}
