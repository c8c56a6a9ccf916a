/**
 * The text of a refused request in the reader's language. It is fetched with its words at the first
 * error.
 */

import { loadWords, words } from '../words';
import type { Words } from '../words/en';
import { forPage } from './host-sentence';

/** `detail` is the host's own text. */
export async function errorText(code: string, detail: string): Promise<string> {
  await loadWords(['errors']);
  return translateError(words.errors, code, forPage(detail, Date.now()));
}

export function translateError(
  { whole, leads, withDetail }: Words['errors'],
  code: string,
  detail: string,
): string {
  const find = (texts: Record<string, string>) =>
    Object.entries(texts).find(([codes]) => codes.split(' ').includes(code))?.[1];
  const lead = find(leads);
  return find(whole) ?? (lead === undefined ? detail : withDetail(lead, detail));
}
