/** Why a task or a server has failed, in the console's words. Pure. */

import { words } from '../../words';
import { escapeInvisible } from '../../lib/text';

/** `detail` is what the host adds in English. Either part may be empty. */
export interface Reason {
  text: string;
  detail: string;
}

export interface Failure {
  code?: string;
  detail: string;
}

/** Advice for the command line, which has a form or a button here. */
const FOR_SHELL = /(?:^|[\s`])--[a-z]|`(?:sudo )?palisade /;

/** A host's text without the clauses that advise an option or a command of Palisade. */
export function withoutShellAdvice(detail: string): string {
  const [first = '', ...others] = escapeInvisible(detail).split(/; |(?<=\.) /);
  const kept = [first, ...others.filter((clause) => !FOR_SHELL.test(clause))];
  return kept.reduce((text, clause) => `${text}${text.endsWith('.') ? '' : ';'} ${clause}`);
}

export function reasonOf({ code = '', detail }: Failure): Reason {
  const say = words.compute;
  const misfit = /cannot move live to .*?, which restarts it: (.*)/s.exec(detail)?.[1];
  if (misfit !== undefined) return { text: say.notLive, detail: withoutShellAdvice(misfit) };
  if (detail.startsWith('the disk boots only with UEFI')) return { text: say.needsUefi, detail: '' };
  // The detail of `fenced` only compares two epochs.
  return { text: say.problems[code] ?? '', detail: code === 'fenced' ? '' : withoutShellAdvice(detail) };
}

/** For places that take plain text: messages and the errors of dialogs. */
export const inOneLine = ({ text, detail }: Reason): string =>
  [text, detail && words.compute.original(detail)].filter(Boolean).join(' ');
