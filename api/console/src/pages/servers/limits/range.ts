/** Whether an address lies in a range. Pure. */

import { isAddress } from '../../../lib/address';

/**
 * `range` is written as the host writes it, such as `10.1.0.0/24`. Text that is no address lies in
 * none.
 */
export function isInRange(address: string, range: string): boolean {
  const [first = '', prefix] = range.split('/');
  if (!isAddress(address) || !isAddress(first) || address.includes(':') !== first.includes(':')) return false;
  return bitsOf(address).startsWith(bitsOf(first).slice(0, Number(prefix)));
}

function bitsOf(address: string): string {
  const [head = '', tail = ''] = address.split('::').map((half) => half.split(':').map(bitsOfGroup).join(''));
  return address.includes('::') ? head + tail.padStart(128 - head.length, '0') : head;
}

/** A group of IPv6, or a whole IPv4 address. */
function bitsOfGroup(group: string): string {
  if (group.includes('.'))
    return group
      .split('.')
      .map((byte) => Number(byte).toString(2).padStart(8, '0'))
      .join('');
  return group === '' ? '' : Number.parseInt(group, 16).toString(2).padStart(16, '0');
}
