/**
 * The question before a change that would do more than it says. It is loaded when a host names a
 * harm.
 */

import { safeText } from '../lib/text';
import { words } from '../words';
import { questions } from './questions.svelte';

/** `harm` is in the host's words. */
export function acceptsHarm(harm: string): Promise<boolean> {
  const { title, text } = words.harm;
  const sentence = `${harm.charAt(0).toUpperCase()}${harm.slice(1)}.`;
  return questions.ask({ title, text, items: [safeText(sentence)], yes: words.lockOut.yes });
}
