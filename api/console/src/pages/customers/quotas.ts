/** The quotas of a customer, as they are shown and typed. Pure. */

import { words } from '../../words';
import type { Quotas } from '../compute/dto';
import { readSize, readWhole, size, writeSize } from '../compute/units';

export type Amount = keyof Quotas['used'];
export type TypedQuotas = Record<Amount, string>;

export const AMOUNTS: readonly Amount[] = [
  'servers',
  'memory_bytes',
  'cpus',
  'disk_bytes',
  'addresses',
  'users',
  'roles',
];
/** This is far more than a cluster can have. */
const MAX_COUNT = 1_000_000;
const shown = new Intl.NumberFormat(words.locale, { maximumFractionDigits: 2 });
const plain = new Intl.NumberFormat(words.locale, { maximumFractionDigits: 2, useGrouping: false });

export const isSize = (amount: Amount): boolean => amount.endsWith('_bytes');

export const shownAmount = (amount: Amount, value: number): string =>
  isSize(amount) ? size(value) : shown.format(value);

/** Whether the provider has set this quota. The API names it without its unit there. */
export const isSet = ({ set }: Quotas, amount: Amount): boolean => set.includes(amount.replace('_bytes', ''));

/** The texts of the form's fields: empty for a quota that has its default. */
export function typedQuotas(quotas: Quotas): TypedQuotas {
  const write = (amount: Amount, value: number | undefined) =>
    value === undefined || !isSet(quotas, amount)
      ? ''
      : isSize(amount)
        ? writeSize(value)
        : plain.format(value);
  return Object.fromEntries(
    AMOUNTS.map((amount) => [amount, write(amount, quotas.quota?.[amount])]),
  ) as TypedQuotas;
}

type Refuse = (field: Amount, text: string) => never;

/** A typed quota; null for the default. */
export function readQuota(amount: Amount, text: string, refuse: Refuse): number | null {
  if (text === '') return null;
  if (isSize(amount)) return readSize(text) ?? refuse(amount, words.compute.notSize(text));
  if (amount !== 'cpus')
    return readWhole(text, 0, MAX_COUNT) ?? refuse(amount, words.compute.notWhole(text, 0, MAX_COUNT));
  // A third decimal is refused even if it is 0: `1,000` may mean a thousand.
  return /^\d{1,6}(?:[.,]\d\d?)?$/.test(text)
    ? Number(text.replace(',', '.'))
    : refuse(amount, words.customers.notCpus(text));
}

/**
 * The members of a request for the changed fields, with null for the default. `refuse` gets the
 * first wrong one.
 */
export function changedQuotas(
  typed: TypedQuotas,
  original: Quotas,
  refuse: Refuse,
): Partial<Record<Amount, number | null>> {
  const before = typedQuotas(original);
  return Object.fromEntries(
    AMOUNTS.filter((amount) => typed[amount].trim() !== before[amount]).map((amount) => [
      amount,
      readQuota(amount, typed[amount].trim(), refuse),
    ]),
  );
}
