/** What can be done with a host: exclude it from protection, take it back, remove it. */

import { words } from '../../words';
import * as api from '../../lib/api';
import type { Host, Written } from '../../lib/dto';
import { attempt } from '../../state/attempt';
import { hosts } from '../../state/cluster.svelte';
import { questions } from '../../state/questions.svelte';
import { toasts } from '../../state/toasts.svelte';

const say = words.hosts;

/** Makes a host stop blocking (`watch`) or block again, and offers to undo it. */
export async function setMode(host: Host, mode: 'watch' | 'block'): Promise<void> {
  if (hosts.writesRefused !== null) return;
  const done = await attempt(host.id, () =>
    api.write<Written>('PUT', `/hosts/${host.id}/mode`, { mode, note: '' }),
  );
  if (done === null) return;
  const undo = { label: say.undo, run: () => void setMode(host, mode === 'watch' ? 'block' : 'watch') };
  toasts.say(host.id, mode === 'watch' ? say.excludedToast(host.name) : say.includedToast(host.name), undo);
  await hosts.load();
}

export async function remove(host: Host): Promise<void> {
  const question = {
    title: say.removeTitle(host.name),
    text: say.removeText,
    yes: say.removeYes,
    typed: host.name,
  };
  if (!(await questions.ask(question))) return;
  const done = await attempt(host.id, () => api.write<Written>('DELETE', `/hosts/${host.id}`));
  if (done !== null) toasts.say(host.id, say.removed(host.name));
  await hosts.load();
}
