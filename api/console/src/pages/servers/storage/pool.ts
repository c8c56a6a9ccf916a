/** The choices of the form for a new pool, and the host's refusals in that form's words. Pure. */

import { words } from '../../../words';
import type { Problem } from '../../../lib/problem';
import type { Cause, HostStorage } from '../../compute/dto';
import { lackOf } from '../../compute/readiness';
import { causeOf } from '../../compute/reason';

export type Place = keyof typeof words.storage.sites;

/** The sizes that a host accepts for a file. */
export const FILE_BYTES = [128 * 2 ** 20, 64 * 2 ** 40] as const;

export const usableKinds = ({ stores }: Pick<HostStorage, 'stores'>): string[] =>
  stores.filter(({ missing }) => missing === null).map(({ name }) => name);

/** Null if a pool can be added to the host now. */
export function whyNoPool(row: HostStorage): string | null {
  if (!row.active) return words.storage.hostSilent;
  const lack = row.missing?.cause?.code;
  if (row.missing && (lack === 'no_service' || lack === 'service_silent')) return lackOf(row.missing).text;
  return usableKinds(row).length === 0 ? words.storage.noKind : null;
}

/**
 * The first place always works. Only qcow2 lives on any file system; btrfs needs the folder of the
 * engine service to be on btrfs, and ZFS cannot use that folder.
 */
const PLACES: Record<string, Place[] | undefined> = {
  qcow2: ['usual', 'loop', 'existing'],
  zfs: ['loop', 'existing'],
  rbd: ['existing'],
};
export const placesFor = (kind: string): Place[] => PLACES[kind] ?? ['loop', 'existing', 'usual'];

/** The kind's name, with a number if the host has such a pool. */
export function freeName({ pools }: Pick<HostStorage, 'pools'>, kind: string): string {
  const names = [kind, ...pools.map((_, index) => `${kind}-${index + 2}`)];
  return names.find((name) => !pools.some((pool) => pool.name === name)) ?? kind;
}

type Refusal = [field: string, text: keyof typeof words.storage.refusals];

const REFUSALS: Partial<Record<Cause['code'], Refusal>> = {
  not_btrfs: ['path', 'notBtrfs'],
  holds_pool: ['path', 'holdsPool'],
  not_empty: ['path', 'notEmpty'],
  not_folder: ['path', 'notFolder'],
  not_absolute: ['path', 'notFolder'],
  path_unsafe: ['path', 'unsafe'],
  path_taken: ['path', 'unsafe'],
  dataset_taken: ['path', 'unsafe'],
  not_dataset: ['path', 'notDataset'],
  pool_remains: ['name', 'remains'],
  pool_exists: ['name', 'nameTaken'],
  not_pool_name: ['name', 'notName'],
};

/** Null if the refusal concerns no field of the form. */
export function refusalOf(problem: Problem | null): { field: string; text: string } | null {
  const code = problem?.code === 'already_exists' ? 'pool_exists' : causeOf(problem)?.code;
  const refusal = code && REFUSALS[code];
  return refusal ? { field: refusal[0], text: words.storage.refusals[refusal[1]] } : null;
}
