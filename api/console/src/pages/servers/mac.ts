/** MAC addresses, checked as the host checks them. Pure. */

const FORMS =
  /^(?:(?:[\da-f]{2}:){5}[\da-f]{2}|(?:[\da-f]{2}-){5}[\da-f]{2}|(?:[\da-f]{4}\.){2}[\da-f]{4}|[\da-f]{12})$/;

export type Flaw = 'form' | 'zero' | 'multicast' | 'router';

/** Lower case with colons; null if it is no MAC address. */
export function readMac(text: string): string | null {
  const typed = text.trim().toLowerCase();
  return FORMS.test(typed) ? typed.replace(/[:.-]/g, '').replace(/..(?!$)/g, '$&:') : null;
}

/** Why no NIC can have this address. */
export function flawOf(text: string): Flaw | null {
  const mac = readMac(text);
  if (mac === null) return 'form';
  if (mac === '00:00:00:00:00:00') return 'zero';
  if (Number.parseInt(mac.slice(0, 2), 16) % 2 === 1) return 'multicast';
  return /^00:00:5e:00:0[12]/.test(mac) ? 'router' : null;
}

/** A locally administered address from five random bytes. */
export function newMac(random: Uint8Array): string {
  return [2, ...random].map((byte) => byte.toString(16).padStart(2, '0')).join(':');
}
