/** What the list of hosts derives from their reports. Pure. */

import { isResponding } from '../../../lib/cluster';
import type { Host, Protection } from '../../../lib/dto';
import { find } from '../../../lib/find';
import { term } from '../../protection/attacks/query';

/** What a host does about attackers now; a silent host is never shown as blocking. */
export type Activity = 'silent' | 'witness' | 'excluded' | Host['firewall']['mode'];

export function activityOf(host: Host): Activity {
  if (!isResponding(host)) return 'silent';
  if (host.witness) return 'witness';
  return host.excluded ? 'excluded' : host.firewall.mode;
}

/** Hosts with an older version than another host that answers. */
export function outdated(hosts: readonly Host[]): Set<string> {
  const responding = hosts.filter((host) => isResponding(host) && host.version !== '');
  const older = responding.filter((host) =>
    responding.some((other) => compareVersions(other.version, host.version) > 0),
  );
  return new Set(older.map((host) => host.id));
}

const compareVersions = (first: string, second: string) =>
  first.localeCompare(second, 'en', { numeric: true });

export const unprotected = (tests: readonly Protection[]) =>
  tests.filter((test) => test.outcome === 'unprotected');

/** Hosts whose name, address, version or kernel has the text. */
export function search(hosts: readonly Host[], text: string): Host[] {
  return find(hosts, text, (host) => [host.name, host.address, host.version, host.kernel]);
}

/** The attacks that a host saw. */
export const attacksLink = ({ name }: Pick<Host, 'name'>) =>
  `/attacks?q=${encodeURIComponent(term('host', name))}`;

const DAY_MS = 86_400_000;

export function daysSince(time: string, now: number): number {
  return Math.max(0, Math.floor((now - Date.parse(time)) / DAY_MS));
}

/** The machine that is to join. */
export interface NewHost {
  name: string;
  address: string;
  device: string;
}

/** The names of hosts and network devices that `palisade cluster join` accepts. */
export const HOST_NAME = /^[a-z0-9][a-z0-9-]{0,30}$/;
export const DEVICE = /^[\w.:@][\w.:@-]{0,14}$/;
const PORT = '7100';

/** The command that makes a machine join the cluster of the host `via`. */
export function joinCommand({ name, address, device }: NewHost, via: string): string {
  const port = /:(\d+)$/.exec(via)?.[1] ?? PORT;
  const bracketed = address.includes(':') ? `[${address}]` : address;
  return [
    'palisade cluster join',
    `--via ${via}`,
    `--name ${name}`,
    `--address ${bracketed}:${port}`,
    `--device ${device}`,
  ].join(' ');
}
