/** An action on several servers that is too urgent to wait for its turn in a batch. */

import { words } from '../../words';
import { Problem } from '../../lib/problem';
import { safeText } from '../../lib/text';
import { refresh } from '../../state/polled.svelte';
import { toasts } from '../../state/toasts.svelte';
import type { Server } from '../compute/dto';

/**
 * Sends a request for each server in turn, and continues after a refusal. Returns the refusals by
 * the server's id.
 */
export async function writeEach(
  verb: keyof typeof words.servers.several,
  servers: readonly Server[],
  write: (server: Server) => Promise<unknown>,
): Promise<Map<string, string>> {
  const refusals = new Map<string, string>();
  for (const server of servers) {
    try {
      await write(server);
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      refusals.set(server.id, `${server.name}: ${safeText(problem.message)}`);
    }
  }
  const accepted = servers.length - refusals.size;
  if (accepted > 0) toasts.show(verb, words.compute.began(words.servers.several[verb](accepted)));
  void refresh();
  return refusals;
}
