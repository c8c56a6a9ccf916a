/** The names of countries on the dashboard, and their shades on the map. Pure. */

import { words } from '../words';
import type { Count } from './dashboard-counts';

const regionNames = new Intl.DisplayNames(words.locale, { type: 'region', fallback: 'none' });

export interface CountryTotal {
  code: string;
  name: string;
  n: number;
}

/**
 * Null for codes without a country. Withdrawn codes have a name too, but stand for another code.
 */
export function countryName(code: string): string | null {
  if (!/^[A-Z]{2}$/.test(code) || Intl.getCanonicalLocales(`und-${code}`)[0] !== `und-${code}`) return null;
  return regionNames.of(code) ?? null;
}

/** Returns the known countries in their order, and the sum of all counts without a country. */
export function countryTotals(counts: readonly Count[]): { known: CountryTotal[]; unknown: number } {
  const known: CountryTotal[] = [];
  let unknown = 0;
  for (const { key, n } of counts) {
    const name = countryName(key);
    if (name === null) unknown += n;
    else known.push({ code: key, name, n });
  }
  return { known, unknown };
}

/** The range of numbers that share one colour on the map. */
export interface Shade {
  min: number;
  max: number;
  /** From 1, the palest, to {@link HEATS}. */
  heat: number;
}

const HEATS = 5;

/**
 * Splits the range of these numbers into shades. The bounds grow geometrically: with equal steps,
 * one country would make all others pale.
 */
export function shades(numbers: readonly number[]): Shade[] {
  if (numbers.length === 0) return [];
  const min = Math.min(...numbers);
  const max = Math.max(...numbers);
  const from = Math.max(min, 1);
  const steps = Array.from({ length: HEATS - 1 }, (_, step) =>
    Math.round(Number((from * ((max + 1) / from) ** ((step + 1) / HEATS)).toPrecision(2))),
  );
  const bounds = [min, ...new Set(steps.filter((step) => min < step && step <= max))];
  return bounds.map((min, index) => ({
    min,
    max: (bounds[index + 1] ?? max + 1) - 1,
    heat: 1 + Math.round((HEATS - 1) * (bounds.length === 1 ? 0.5 : index / (bounds.length - 1))),
  }));
}
