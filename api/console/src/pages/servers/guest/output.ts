/** What a guest has printed, as plain text. Pure. */

import { escapeInvisible } from '../../../lib/text';

/** The most characters that the page keeps. The download has the whole output. */
export const MAX_KEPT = 200_000;

/**
 * Escape sequences for colours, the cursor and titles, also one that is cut off at the end of the
 * text.
 */
const SEQUENCES = /\x1b(?:\[[0-?]*[ -/]*(?:[@-~]|$)|\][^\x07\x1b\n]*(?:\x07|\x1b\\)?|[ -/]*(?:[0-~]|$))/g;

/** The end of a text that has grown too long, from the start of a line if it has several. */
export function keepEnd(text: string): string {
  if (text.length <= MAX_KEPT) return text;
  const end = text.slice(-MAX_KEPT);
  return end.slice(end.slice(0, -1).indexOf('\n') + 1);
}

/**
 * Removes escape sequences, ends lines at carriage returns, and escapes other invisible characters
 * but tabs.
 */
export function plainText(output: string): string {
  const lines = output.replaceAll(SEQUENCES, '').replaceAll(/\r+\n?/g, '\n');
  return lines.replaceAll(/[^\n\t -~]+/g, escapeInvisible);
}
