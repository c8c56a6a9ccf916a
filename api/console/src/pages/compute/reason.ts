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
  cause?: Cause | null;
}

/** Advice for the command line, which has a form or a button here. */
const FOR_SHELL = /(?:^|[\s`])--[a-z]|`(?:sudo )?palisade /;

/** A host's text without the clauses that advise an option or a command of Palisade. */
export function withoutShellAdvice(detail: string): string {
  const [first = '', ...others] = escapeInvisible(detail).split(/; |(?<=\.) /);
  const kept = [first, ...others.filter((clause) => !FOR_SHELL.test(clause))];
  return kept.reduce((text, clause) => `${text}${text.endsWith('.') ? '' : ';'} ${clause}`);
}

/** The console's text for a code, with the error that the host quotes; without a text, the host's sentence. */
export function worded(
  text: string | null | undefined,
  error: string | null | undefined,
  sentence: string,
): Reason {
  return { text: text ?? '', detail: withoutShellAdvice(text ? (error ?? '') : sentence) };
}

export function reasonOf({ code = '', detail, cause }: Failure): Reason {
  const say = words.compute;
  if (cause?.code === 'not_live') return worded(say.notLive, cause.error, detail);
  if (cause?.code === 'needs_uefi') return { text: say.needsUefi, detail: '' };
  // The detail of `fenced` only compares two epochs.
  return { text: say.problems[code] ?? '', detail: code === 'fenced' ? '' : withoutShellAdvice(detail) };
}

/** For places that take plain text: messages and the errors of dialogs. */
export const inOneLine = ({ text, detail }: Reason): string =>
  [text, detail && words.compute.original(detail)].filter(Boolean).join(' ');

/** The cause of a failed task that `completion` has thrown. */
export const causeOf = (problem: Problem | null): Cause | null =>
  (problem?.members['cause'] as Cause | undefined) ?? null;
