/** The usable pools of all hosts, as the choices of a form. Pure. */

import type { HostStorage } from './dto';

export const placeName = (host: string, pool: string): string => `${host}: ${pool}`;

/** Maps the text of each choice to the members of its request. */
export function placesOf(hosts: readonly HostStorage[]): Map<string, { host: string; pool: string }> {
  return new Map(
    hosts.flatMap(({ host, pools }) =>
      pools
        .filter(({ missing }) => missing === null)
        .map(({ name }) => [placeName(host.name, name), { host: host.name, pool: name }] as const),
    ),
  );
}
