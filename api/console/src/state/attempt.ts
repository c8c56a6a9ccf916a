/** Runs writes, reports their errors, and asks before a change that could lock the user out. */

import { Problem } from '../lib/problem';
import { safeText } from '../lib/text';
import { words } from '../words';
import { hosts } from './cluster.svelte';
import { questions } from './questions.svelte';
import { toasts } from './toasts.svelte';

/**
 * Runs `write`. A change that would lock out the user or a server needs confirmation, and is then
 * repeated with `confirm`. Returns null if it was refused, after showing why.
 */
export async function attempt<Answer>(
  about: string,
  write: (confirm: boolean) => Promise<Answer>,
): Promise<Answer | null> {
  if (hosts.writesRefused !== null) {
    toasts.complain(about, hosts.writesRefused);
    return null;
  }
  try {
    return await write(false);
  } catch (problem) {
    if (!(problem instanceof Problem)) throw problem;
    if (problem.code !== 'would_lock_out') return complain(about, problem);
    const server = serverWarning(problem);
    const title = server === null ? words.lockOut.title : words.lockOut.serverTitle;
    if (!(await questions.ask({ title, text: server ?? safeText(problem.message), yes: words.lockOut.yes })))
      return null;
  }
  try {
    return await write(true);
  } catch (problem) {
    if (!(problem instanceof Problem)) throw problem;
    return complain(about, problem);
  }
}

/**
 * The warning for a change that would cut off a server; null if the refusal is about something
 * else.
 */
export function serverWarning({ members: { server, address } }: Problem): string | null {
  return typeof server === 'string' ? words.lockOut.server(safeText(server), String(address)) : null;
}

function complain(about: string, problem: Problem): null {
  if (problem.code !== 'declined') toasts.complain(about, words.blocks.didNotWork(safeText(problem.message)));
  return null;
}
