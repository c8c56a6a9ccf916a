/** The service of all servers and named telephone systems, summed up. Pure. */

import type { Vps } from '../pages/compute/dto';
import type { Endpoint, Service } from './dto';

/** How many answer, of those that are known to answer or not to. One that is failing does not count as answering. */
export interface Share {
  answering: number;
  of: number;
  failing: number;
  unchecked: number;
}

/** A sum is null if it is known for no system. */
export interface Sum {
  value: number | null;
  unknownFor: number;
  /** Whether only a part of some system's count is known. */
  isAtLeast?: boolean;
}

export interface Served {
  servers: Share;
  systems: Share;
  phones: Sum;
  calls: Sum;
}

/** The states of a server that should work and does not, or may not. */
const DOWN: readonly Vps['state'][] = [
  'not_answering',
  'off_network',
  'paused',
  'keeps_ending',
  'failed',
  'unknown',
];

/** Null if nothing should run and no system has a name. */
export function served(all: readonly Vps[], named: readonly Endpoint[]): Served | null {
  const servers = all.filter(({ wanted }) => wanted === 'running');
  const systems = named.flatMap(({ service }) => service ?? []);
  if (servers.length + systems.length === 0) return null;
  const services = [...servers.map(({ service }) => service), ...systems];
  return {
    servers: share(
      servers.map(({ state, service, unreachable }) =>
        DOWN.includes(state) || unreachable ? 'silent' : service.state,
      ),
    ),
    systems: share(systems.map(({ state }) => state)),
    phones: {
      ...sum(services.map(({ phones, at_least_phones: least }) => phones ?? least)),
      isAtLeast: services.some(({ phones, at_least_phones: least }) => phones === null && least !== null),
    },
    calls: sum(services.map(({ calls }) => calls)),
  };
}

function share(states: readonly Service['state'][]): Share {
  const unchecked = states.filter((state) => state === 'unknown').length;
  return {
    answering: states.filter((state) => state === 'answering').length,
    of: states.length - unchecked,
    failing: states.filter((state) => state === 'failing').length,
    unchecked,
  };
}

function sum(counts: readonly (number | null)[]): Sum {
  const known = counts.filter((count) => count !== null);
  return {
    value: known.length === 0 ? null : known.reduce((a, b) => a + b),
    unknownFor: counts.length - known.length,
  };
}
