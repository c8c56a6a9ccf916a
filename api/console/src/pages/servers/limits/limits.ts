/** The limits of a server, as they are shown and typed. Pure. */

import { words } from '../../../words';
import { formatNumber } from '../../../lib/format';
import type { Server } from '../../compute/dto';
import { readSize, readWhole, size, writeSize } from '../../compute/units';

export type Limit = 'disk_bytes' | 'processes' | 'swap_bytes' | 'io_mbps' | 'bandwidth_mbps';
/** Null means no limit. */
export type Limits = Pick<Server, Limit>;
export type TypedLimits = Record<Limit, string>;

export const DEFAULT_PROCESSES = 4096;
const RANGES = {
  processes: [32, 4_194_304],
  io_mbps: [1, 1_000_000],
  bandwidth_mbps: [1, 1_000_000],
} as const;
const ALL: readonly Limit[] = ['disk_bytes', 'processes', 'swap_bytes', 'io_mbps', 'bandwidth_mbps'];

const isSize = (limit: Limit) => limit === 'disk_bytes' || limit === 'swap_bytes';

/** A virtual machine manages its own processes and swap, so those limits do not apply. */
export const limitsOf = (engine: Server['engine']): readonly Limit[] =>
  engine === 'lxc' ? ALL : ['disk_bytes', 'io_mbps', 'bandwidth_mbps'];

/** The limits of a container for which none is set. */
export function defaultLimits(memoryBytes: number): Limits {
  return {
    disk_bytes: null,
    processes: DEFAULT_PROCESSES,
    swap_bytes: Math.floor(memoryBytes / 2),
    io_mbps: null,
    bandwidth_mbps: null,
  };
}

export function shownLimit(limit: Limit, value: number | null): string {
  if (value === null) return limit === 'disk_bytes' ? words.limits.poolsRoom : words.limits.none;
  if (isSize(limit)) return size(value);
  return limit === 'processes'
    ? formatNumber(value)
    : `${formatNumber(value)}\u00a0${words.limits.units[limit]}`;
}

/** The texts of a form's fields; empty ones for a new server. */
export function typedLimits(limits: Limits | null): TypedLimits {
  const write = (limit: Limit, value: number | null) =>
    value === null ? '' : isSize(limit) ? writeSize(value) : String(value);
  return Object.fromEntries(
    ALL.map((limit) => [limit, write(limit, limits?.[limit] ?? null)]),
  ) as TypedLimits;
}

export interface Terms {
  engine: Server['engine'];
  memoryBytes: number;
  /** Null for a new server. */
  original: Limits | null;
  /** Whether the user is the provider. A customer raises only the disk, which the quota bounds. */
  mayLoosen: boolean;
}

/**
 * The members of a request for the fields that the user has changed. `refuse` gets the first wrong
 * one.
 */
export function changedLimits(
  typed: TypedLimits,
  { engine, memoryBytes, original, mayLoosen }: Terms,
  refuse: (field: Limit, text: string) => never,
): Partial<Limits> {
  const before = typedLimits(original);
  const defaults = defaultLimits(memoryBytes);
  const member = (limit: Limit) => {
    const value = read(limit, typed[limit].trim(), refuse);
    const max = (original ?? defaults)[limit];
    if (
      !mayLoosen &&
      limit !== 'disk_bytes' &&
      max !== null &&
      (value ?? defaults[limit] ?? Infinity) > max
    ) {
      refuse(limit, words.limits.onlyLower(words.limits.names[limit], shownLimit(limit, max)));
    }
    // The API reads 0 as the default, except for swap, where 0 is a valid amount.
    return [limit, limit === 'swap_bytes' ? value : (value ?? 0)];
  };
  return Object.fromEntries(
    limitsOf(engine)
      .filter((limit) => typed[limit].trim() !== before[limit])
      .map(member),
  );
}

/** Null for the default. */
function read(limit: Limit, text: string, refuse: (field: Limit, text: string) => never): number | null {
  if (text === '' || (text === '0' && limit !== 'swap_bytes')) return null;
  if (isSize(limit)) return readSize(text) ?? refuse(limit, words.compute.notSize(text));
  const [min, max] = RANGES[limit];
  return readWhole(text, min, max) ?? refuse(limit, words.compute.notWhole(text, min, max));
}
