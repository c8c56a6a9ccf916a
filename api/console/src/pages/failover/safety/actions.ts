/** The writes that close a gap. Each says how it went. */

import { words } from '../../../words';
import * as api from '../../../lib/api';
import type { Privilege, Trial } from '../../../lib/dto';
import { Problem } from '../../../lib/problem';
import { safeText } from '../../../lib/text';
import { attempt } from '../../../state/attempt';
import { refresh } from '../../../state/polled.svelte';
import { questions } from '../../../state/questions.svelte';
import { route } from '../../../state/route.svelte';
import { may, reachesAll } from '../../../state/session.svelte';
import { toasts } from '../../../state/toasts.svelte';
import type { Batch } from '../../compute/dto';
import { runAction, announceDone } from '../../compute/writes';
import type { Choice } from './settings';

/**
 * A job takes 16 runs at once, and each server's request is one. More servers are copied in a
 * batch.
 */
const MAX_SINGLE_RUNS = 8;
const MAX_NAMES_IN_QUESTION = 12;

/**
 * Returns why the user may not do what needs these privileges, or null if the user has them all.
 */
export function lacking(...privileges: Privilege[]): string | null {
  const lacked = privileges.find((privilege) => !may(privilege));
  return lacked === undefined ? null : words.safety.needs(lacked);
}

export const whyNoDefaults = (): string | null =>
  lacking('replication.edit') ?? (reachesAll() ? null : words.safety.needsAll);

/** One refusal does not hold the other requests back. */
async function writeEach(
  about: string,
  text: string,
  names: readonly string[],
  write: (name: string) => Promise<unknown>,
): Promise<void> {
  const refusals: string[] = [];
  for (const name of names) {
    try {
      await write(encodeURIComponent(name));
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      refusals.push(safeText(problem.message));
    }
  }
  const [first] = refusals;
  if (first === undefined) return announceDone(about, text);
  toasts.complain(
    about,
    names.length === 1
      ? words.blocks.didNotWork(first)
      : words.safety.refused(refusals.length, names.length, first),
  );
  await refresh();
}

export async function runNowFor(verb: 'replicate' | 'backup', names: readonly string[]): Promise<void> {
  const [only = '', second] = names;
  const text = words.safety.begun[verb](
    second === undefined ? safeText(only) : words.compute.servers(names.length),
  );
  if (names.length <= MAX_SINGLE_RUNS)
    return writeEach(verb, text, names, (name) => api.write('POST', `/vps/${name}/${verb}`));
  const batch = await attempt(verb, () =>
    api.write<Batch>('POST', '/vps-batches', { action: verb, vps: names }),
  );
  if (batch !== null) route.go(`/servers?batch=${batch.id}`);
}

/** It asks first, since a person may have chosen the present settings. */
export async function setOwn(
  title: string,
  change: Partial<Choice>,
  names: readonly string[],
): Promise<void> {
  const texts = words.safety;
  const rest = names.length - MAX_NAMES_IN_QUESTION;
  const isAgreed = await questions.ask({
    title,
    text: change.copy_every === undefined ? texts.ownSettingHelp : `${texts.lease} ${texts.ownSettingHelp}`,
    items: [...names.slice(0, MAX_NAMES_IN_QUESTION).map(safeText), ...(rest > 0 ? [texts.more(rest)] : [])],
    yes: title,
  });
  if (isAgreed)
    await writeEach(title, texts.changed(names.length), names, (name) =>
      api.write('PATCH', `/vps/${name}`, change),
    );
}

export const resume = (job: string): Promise<void> =>
  runAction(job, words.compute.saved(safeText(job)), () =>
    api.write('PATCH', `/schedules/${encodeURIComponent(job)}`, { enabled: true }),
  );

export async function testMail(): Promise<void> {
  const texts = words.safety;
  const trial = await attempt('test mail', () => api.write<Trial>('POST', '/mail/test', {}));
  if (trial === null) return;
  if (trial.accepted) announceDone('test mail', texts.mailAccepted(safeText(trial.to)));
  else toasts.complain('test mail', texts.mailFailed(safeText(trial.error ?? '')));
}
