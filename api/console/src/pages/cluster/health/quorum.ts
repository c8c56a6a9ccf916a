/** The cluster's quorum: which hosts vote, which answer, and how many more may fail. Pure. */

import { isResponding } from '../../../lib/cluster';
import type { Cluster, Host } from '../../../lib/dto';

/** Under attack, a few entries are always on their way to the other hosts. */
const IN_STEP = 50;

export interface Quorum {
  /**
   * `electing` means that a majority answers and is choosing a leader. `halted` means that no
   * majority answers.
   */
  kind: 'led' | 'electing' | 'halted';
  hosts: number;
  silent: Host[];
  behind: Host[];
  /** How many more hosts with a vote may fail before nothing can be changed. */
  spare: number;
}

export function quorumOf({ hosts, leader }: Pick<Cluster, 'hosts' | 'leader'>): Quorum {
  const responding = hosts.filter(isResponding);
  const silent = hosts.filter((host) => !isResponding(host));
  const answering = responding.filter((host) => host.role !== 'learner').length;
  const voters = odd(answering + silent.length);
  const spare = Math.min(answering, voters) - (Math.floor(voters / 2) + 1);
  return {
    kind: leader !== null ? 'led' : spare < 0 ? 'halted' : 'electing',
    hosts: hosts.length,
    silent,
    behind: responding.filter((host) => (host.lag ?? 0) > IN_STEP),
    spare: Math.max(spare, 0),
  };
}

/**
 * The cluster keeps its number of votes odd, so with an even number of candidates one silent host
 * has no vote.
 */
function odd(max: number): number {
  return max % 2 === 1 ? max : Math.max(max - 1, 1);
}

/** Why a host cannot be made the leader; null if it can. */
export type CannotLead = 'leads' | 'silent' | 'learner' | 'witness' | 'behind' | null;

export function cannotLead(host: Host): CannotLead {
  if (!isResponding(host)) return 'silent';
  if (host.role === 'leader') return 'leads';
  if (host.role === 'learner') return 'learner';
  if (host.witness) return 'witness';
  return (host.lag ?? 0) > IN_STEP ? 'behind' : null;
}

export interface Authority {
  hash: string;
  /** The newest one signs new certificates; the others wait to be retired. */
  signs: boolean;
  /** The names of the hosts whose certificate this authority has signed. */
  hosts: string[];
}

export function authorities({
  authorities: hashes,
  hosts,
}: Pick<Cluster, 'authorities' | 'hosts'>): Authority[] {
  return hashes.map((hash, index) => ({
    hash,
    signs: index === hashes.length - 1,
    hosts: hosts.filter((host) => host.authority === hash).map((host) => host.name),
  }));
}
