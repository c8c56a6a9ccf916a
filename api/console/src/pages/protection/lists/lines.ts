/**
 * The lines of the form that adds networks, such as `198.51.100.0/24 # why`. The host checks them
 * again. Pure.
 */

import { formatNumber } from '../../../lib/format';

export interface Line {
  /** Lines are numbered from 1. */
  place: number;
  network: string;
  /** If it is null, the form's note applies. */
  note: string | null;
}

/** Blank lines and comments are left out. */
export function readLines(text: string): Line[] {
  return text.split('\n').flatMap((line, index) => {
    const [network = '', ...note] = line.split('#');
    if (network.trim() === '') return [];
    return [
      { place: index + 1, network: network.trim(), note: note.length === 0 ? null : note.join('#').trim() },
    ];
  });
}

/** The number of addresses of a network that the host has accepted. */
export function sizeOf(network: string): number {
  const bits = network.includes(':') ? 128 : 32;
  const [, prefix = String(bits)] = network.split('/');
  return 2 ** (bits - Number(prefix));
}

/** A larger number is shown as a power of two, since 25 digits are unreadable. */
const LONGEST = 2 ** 32;
const SUPERSCRIPT = '⁰¹²³⁴⁵⁶⁷⁸⁹';

export function formatSize(addresses: number): string {
  if (addresses <= LONGEST) return formatNumber(addresses);
  const power = String(Math.round(Math.log2(addresses)));
  return `2${[...power].map((digit) => SUPERSCRIPT[Number(digit)]).join('')}`;
}
