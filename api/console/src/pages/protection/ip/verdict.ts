/** What the explanation of an address means for its page. Pure. */

import type { Block, Explanation } from '../../../lib/dto';

const DROPPED: readonly Explanation['decision'][] = ['denied', 'blocked', 'soft-blocked'];

export function isDropped(explanation: Explanation): boolean {
  return DROPPED.includes(explanation.decision);
}

/** The block that decides; null if there is none, or if a feed or the country does. */
export function decisive(explanation: Explanation): Block | null {
  if (!isDropped(explanation) || explanation.step === 'feeds' || explanation.step === 'countries')
    return null;
  const fits = explanation.blocks.filter(
    (block) => block.until === explanation.until && (block.port === null || block.port === explanation.port),
  );
  // In the lists, the narrowest network decides.
  return fits.toSorted((a, b) => prefix(b.address) - prefix(a.address))[0] ?? null;
}

function prefix(network: string): number {
  return network.includes('/') ? Number(network.slice(network.indexOf('/') + 1)) : Number.POSITIVE_INFINITY;
}

/** Returns what would keep the address out after its own blocks have ended, or null. */
export function remainingCause(
  explanation: Explanation,
): { by: 'network'; network: string } | { by: 'feeds' | 'countries' } | null {
  if (explanation.step === 'feeds' || explanation.step === 'countries') return { by: explanation.step };
  const block = decisive(explanation);
  return block !== null && block.until === null && block.address.includes('/')
    ? { by: 'network', network: block.address }
    : null;
}

/**
 * Reads the address from the path of its page. Text that cannot be decoded is returned as it is.
 */
export function addressIn(path: string): string {
  const text = path.slice('/ip/'.length);
  try {
    return decodeURIComponent(text).trim();
  } catch {
    return text;
  }
}
