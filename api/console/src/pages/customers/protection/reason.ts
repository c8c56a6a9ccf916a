/** Why an address is dropped at a customer's systems, in the reader's language. Pure. */

import { words } from '../../../words';
import type { BlockCause } from '../../compute/dto';

/** Only an office gets advice about its phones. */
export function causeOf(
  { kind, rule, count, victim, sentence }: BlockCause,
  among: 'offices' | 'attackers',
): string {
  const texts = words.ownProtection;
  if (rule === null || victim === null) return texts.causes[kind] ?? sentence;
  const name = (words.rules as Record<string, string>)[rule] ?? rule;
  return /^bad-registrations$|guessing$/.test(rule)
    ? texts[among].wrongPasswords(count ?? 0, victim)
    : texts.attack(name, victim);
}

/**
 * What the outcome says, or else the cause of the block. The user is signed in from this address.
 */
export function reasonOf({ outcome, cause }: { outcome: string; cause: BlockCause | null }): string {
  return words.ownProtection.reasons[outcome] ?? (cause === null ? '' : causeOf(cause, 'offices'));
}
