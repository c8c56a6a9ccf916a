/** The verdict on an address in words, and its page as plain text for a ticket. Pure. */

import { remaining } from '../../../lib/countdown';
import type { Explanation } from '../../../lib/dto';
import { SHOWN_CHARACTERS, safeText } from '../../../lib/text';
import { words } from '../../../words';

/** More attacks would bury the reason. */
const MAX_ATTACKS = 5;

export function ticket(explanation: Explanation, verdict: string, link: string): string {
  const port = explanation.port === null ? '' : `, ${words.ip.port(explanation.port)}`;
  const attacks = explanation.attacks.slice(0, MAX_ATTACKS).map((attack) => {
    const agent = attack.user_agent === '' ? words.userAgent.none : safeText(attack.user_agent);
    return `${utc(attack.at)}  ${attack.type}  ${attack.victim}  ${words.rules[attack.rule]}  ${agent}`;
  });
  return [
    `${explanation.address}${port}: ${verdict} (${utc(explanation.now)})`,
    words.ip.reason(explanation) ?? sentence(explanation.sentence),
    ...(attacks.length === 0 ? [] : ['', `${words.ip.attacks}:`, ...attacks]),
    '',
    link,
  ].join('\n');
}

/**
 * Escapes a sentence of the API without cutting it, since it may exceed the limit for untrusted
 * text.
 */
export function sentence(text: string): string {
  const characters = [...text];
  const parts = Array.from({ length: Math.ceil(characters.length / SHOWN_CHARACTERS) }, (_, part) =>
    safeText(characters.slice(part * SHOWN_CHARACTERS, (part + 1) * SHOWN_CHARACTERS).join('')),
  );
  return parts.join('');
}

/** Formats a time as `2026-01-02 03:04:05 UTC`, since a ticket has readers in other time zones. */
function utc(time: string): string {
  return `${time.slice(0, 19).replace('T', ' ')} UTC`;
}

/** The verdict in a few words, with the time that is left. */
export function verdictText(explanation: Explanation, now: number): string {
  const verdict = words.ip.verdicts[explanation.decision];
  if (explanation.until === null) return verdict;
  const left = remaining(explanation.now, explanation.until, now);
  return left.state === 'running' ? words.ip.forAnother(verdict, left.text) : words.ip.ending(verdict);
}
