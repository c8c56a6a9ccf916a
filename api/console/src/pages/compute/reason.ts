/** Why a task or a server has failed, in the console's words. Pure. */

import { words } from '../../words';
import type { Problem } from '../../lib/problem';
import { escapeInvisible } from '../../lib/text';
import type { Cause } from './dto';

/** `detail` is what the host adds in English. Either part may be empty. */
export interface Reason {
  text: string;
  detail: string;
}

export interface Failure {
  code?: string;
  detail: string;
  brief?: string;
  cause?: Cause | null;
}

/**
 * The console's text for a code, with the error that the host quotes; without a text, the host's
 * sentence.
 */
export function translateReason(
  text: string | null | undefined,
  error: string | null | undefined,
  sentence: string,
): Reason {
  return { text: text ?? '', detail: escapeInvisible(text ? (error ?? '') : sentence) };
}

export function reasonOf({ code = '', detail, brief = detail, cause }: Failure): Reason {
  const texts = words.compute;
  if (cause?.code === 'not_live') return translateReason(texts.notLive, cause.error, brief);
  if (cause?.code === 'needs_uefi') return { text: texts.needsUefi, detail: '' };
  // The detail of `fenced` only compares two epochs.
  return { text: texts.problems[code] ?? '', detail: code === 'fenced' ? '' : escapeInvisible(brief) };
}

/** For places that take plain text: messages and the errors of dialogs. */
export const inOneLine = ({ text, detail }: Reason): string =>
  [text, detail && `${words.hostSays} ${detail}`].filter(Boolean).join(' ');

/** The cause of a failed task that `completion` has thrown. */
export const causeOf = (problem: Problem | null): Cause | null =>
  (problem?.members['cause'] as Cause | undefined) ?? null;
