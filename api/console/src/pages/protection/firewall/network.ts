/** Networks as people type them. The host checks them again. Pure. */

import { isAddress } from '../../../lib/address';

/** The widest prefixes that lists accept. */
const WIDEST = { v4: 8, v6: 16 };

/** Whether this is an address, or a network such as `203.0.113.0/24`. */
export function isNetwork(text: string): boolean {
  const [address = '', prefix, ...rest] = text.split('/');
  if (!isAddress(address) || rest.length > 0) return false;
  if (prefix === undefined) return true;
  const isV6 = address.includes(':');
  const widest = isV6 ? WIDEST.v6 : WIDEST.v4;
  const longest = isV6 ? 128 : 32;
  return /^\d{1,3}$/.test(prefix) && widest <= Number(prefix) && Number(prefix) <= longest;
}

/** Splits a text into networks, whatever separates them. */
export function networksIn(text: string): string[] {
  return [...new Set(text.split(/[\s,;]+/).filter((part) => part !== ''))];
}
