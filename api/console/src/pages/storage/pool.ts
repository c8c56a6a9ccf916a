/** The choices of the form for a new pool, and the host's refusals in that form's words. Pure. */

import { words } from '../../words';
import type { HostStorage } from '../compute/dto';
import { lackOf } from '../compute/readiness';

export type Place = keyof typeof words.storage.sites;

/** The sizes that a host accepts for a file. */
export const FILE_BYTES = [128 * 2 ** 20, 64 * 2 ** 40] as const;

export const usableKinds = ({ stores }: Pick<HostStorage, 'stores'>): string[] =>
  stores.filter(({ missing }) => missing === null).map(({ name }) => name);

/** Null if a pool can be added to the host now. */
export function whyNoPool(row: HostStorage): string | null {
  if (!row.active) return words.storage.hostSilent;
  if (row.missing?.what.startsWith('its engine service')) return lackOf(row.missing).text;
  return usableKinds(row).length === 0 ? words.storage.noKind : null;
}

/**
 * The first place always works. Only qcow2 lives on any file system; btrfs needs the folder of the engine service to be
 * on btrfs, and ZFS cannot use that folder.
 */
export const placesFor = (kind: string): Place[] =>
  kind === 'qcow2'
    ? ['usual', 'loop', 'existing']
    : kind === 'zfs'
      ? ['loop', 'existing']
      : ['loop', 'existing', 'usual'];

/** The kind's name, with a number if the host has such a pool. */
export function freeName({ pools }: Pick<HostStorage, 'pools'>, kind: string): string {
  const names = [kind, ...pools.map((_, place) => `${kind}-${place + 2}`)];
  return names.find((name) => !pools.some((pool) => pool.name === name)) ?? kind;
}

/** The refusals have no code of their own, so their sentences are read. */
const REFUSALS = [
  ['path', 'notBtrfs', /is not on btrfs/],
  ['path', 'holdsPool', /it holds a pool/],
  ['path', 'notEmpty', /is not empty/],
  ['path', 'notFolder', /is not a folder|is not a plain, absolute path/],
  [
    'path',
    'unsafe',
    /can be changed by other users|belongs to the system or to a pool|belongs to a pool already/,
  ],
  ['path', 'notDataset', /is no dataset of ZFS/],
  ['name', 'remains', /pools\.json lists no such pool/],
  ['name', 'nameTaken', /has a pool \S+ already|exists already/],
  ['name', 'notName', /is no name for a pool/],
] as const;

/** Null if the host's text is another one. */
export function refusalOf(detail: unknown): { field: string; text: string } | null {
  const [field, name] = REFUSALS.find(([, , pattern]) => pattern.test(String(detail))) ?? [];
  return field === undefined || name === undefined ? null : { field, text: words.storage.refusals[name] };
}
