/** Sizes, rates and times, as they are shown and typed. Pure. */

import { words } from '../../words';
import { duration } from '../../lib/countdown';

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
const SUFFIXES = 'KMGT';
const short = new Intl.NumberFormat(words.locale, { maximumFractionDigits: 1 });
// Rounding up would show 24.99 Mbps as 25 beside the warning.
const digits = new Intl.NumberFormat(words.locale, { maximumSignificantDigits: 3, roundingMode: 'floor' });

export const decimal = (value: number): string => short.format(value);

export function size(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), UNITS.length - 1);
  return `${short.format(bytes / 1024 ** power)}\u00a0${UNITS[power]}`;
}

export function speed(mbps: number): string {
  return mbps < 1 ? `${digits.format(mbps * 1000)}\u00a0kbps` : `${digits.format(mbps)}\u00a0Mbps`;
}

export function took(ms: number): string {
  return ms < 1000 ? `${ms} ms` : duration(ms - (ms % 1000));
}

/**
 * Reads `512M`, `1.5 GiB` or `1,5g` as bytes. Only 0 needs no unit, since a bare number is never
 * meant as bytes.
 */
export function readSize(text: string): number | null {
  if (text.trim() === '0') return 0;
  const [, number, suffix] =
    /^(\d{1,7}(?:[.,]\d+)?)\s*([KMGT])(?:I?B)?$/.exec(text.trim().toUpperCase()) ?? [];
  if (number === undefined || suffix === undefined) return null;
  return Math.round(Number(number.replace(',', '.')) * 1024 ** (SUFFIXES.indexOf(suffix) + 1));
}

/** The text that {@link readSize} reads as these bytes. */
export function writeSize(bytes: number): string {
  if (bytes === 0) return '0';
  const power = [4, 3, 2].find((power) => bytes % 1024 ** power === 0) ?? 1;
  return `${bytes / 1024 ** power}${SUFFIXES[power - 1]}`;
}

export function readWhole(text: string, min: number, max: number): number | null {
  const number = /^\d+$/.test(text.trim()) ? Number(text) : Number.NaN;
  return min <= number && number <= max ? number : null;
}
