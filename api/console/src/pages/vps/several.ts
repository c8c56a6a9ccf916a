/** One action on several servers. */

import { words } from '../../words';
import * as api from '../../lib/api';
import { Problem } from '../../lib/problem';
import { visible } from '../../lib/text';
import { refresh } from '../../state/polled.svelte';
import { questions } from '../../state/questions.svelte';
import { toasts } from '../../state/toasts.svelte';
import type { Vps } from '../compute/dto';
import type { Verb } from './health';

/** Asks for each server in turn: a refusal does not keep the others back. Returns the refusals by the server's id. */
export async function forEach(
  verb: Verb,
  servers: readonly Vps[],
  write: (vps: Vps) => Promise<unknown>,
): Promise<Map<string, string>> {
  const refusals = new Map<string, string>();
  for (const vps of servers) {
    try {
      await write(vps);
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      refusals.set(vps.id, `${vps.name}: ${visible(problem.message)}`);
    }
  }
  const accepted = servers.length - refusals.size;
  if (accepted > 0) toasts.say(verb, words.compute.began(words.vps.several[verb](accepted)));
  void refresh();
  return refusals;
}

/** Returns whether the host has accepted all. */
export async function power(verb: Exclude<Verb, 'takeOver'>, servers: readonly Vps[]): Promise<boolean> {
  const say = words.vps;
  const text = `${servers.map(({ name }) => name).join(', ')}. ${say.stopSeveralMore}`;
  if (
    verb !== 'start' &&
    !(await questions.ask({ title: say.several[verb](servers.length), text, yes: say[verb] }))
  )
    return false;
  const refusals = await forEach(verb, servers, ({ id }) =>
    api.write('POST', `/vps/${id}/${verb}`, verb === 'stop' ? {} : undefined),
  );
  for (const [id, refusal] of refusals) toasts.complain(id, words.blocks.didNotWork(refusal));
  return refusals.size === 0;
}
