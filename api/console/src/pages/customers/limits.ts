/** The limits that a customer gives each of its servers, as they are typed. Pure. */

import { words } from '../../words';
import type { Quotas } from '../compute/dto';
import { readSize, readWhole, writeSize } from '../compute/units';

type Limits = Quotas['limits'];
export type Limit = keyof Limits;
export type TypedLimits = Record<Limit, string>;

export const LIMITS: readonly Limit[] = ['processes', 'swap_bytes', 'io_mbps', 'bandwidth_mbps'];
/** The host refuses what is too high for a limit, and says the range. */
const MAX_NUMBER = 10_000_000;

/** The texts of the form's fields: empty where there is no limit. */
export function typedLimits(limits: Limits): TypedLimits {
  const write = (limit: Limit, value: number | null) =>
    value === null ? '' : limit === 'swap_bytes' && value > 0 ? writeSize(value) : String(value);
  return Object.fromEntries(
    LIMITS.map((limit) => [limit, write(limit, limits[limit] ?? null)]),
  ) as TypedLimits;
}

/**
 * The members of a request for the changed fields, with null for none. `refuse` gets the first
 * wrong one.
 */
export function changedLimits(
  typed: TypedLimits,
  original: Limits,
  refuse: (field: Limit, text: string) => never,
): Partial<Record<Limit, number | null>> {
  const read = (limit: Limit, text: string) => {
    if (text === '') return null;
    if (limit !== 'swap_bytes')
      return readWhole(text, 1, MAX_NUMBER) ?? refuse(limit, words.compute.notWhole(text, 1, MAX_NUMBER));
    return text === '0' ? 0 : (readSize(text) ?? refuse(limit, words.compute.notSize(text)));
  };
  const before = typedLimits(original);
  const changed = LIMITS.filter((limit) => typed[limit].trim() !== before[limit]);
  return Object.fromEntries(changed.map((limit) => [limit, read(limit, typed[limit].trim())]));
}
