/** The actions for a host: exclude it from protection, include it again, and remove it. */

import { words } from '../../../words';
import * as api from '../../../lib/api';
import type { Host, Written } from '../../../lib/dto';
import { attempt } from '../../../state/attempt';
import { hosts } from '../../../state/cluster.svelte';
import { questions } from '../../../state/questions.svelte';
import { route } from '../../../state/route.svelte';
import { toasts } from '../../../state/toasts.svelte';
import type { HostServers } from '../../compute/dto';

const texts = words.hosts;

/** Makes a host stop blocking (`watch`) or block again, and offers to undo it. */
export async function setMode(host: Host, mode: 'watch' | 'block'): Promise<void> {
  if (hosts.writesRefused !== null) return;
  const done = await attempt(host.id, () =>
    api.write<Written>('PUT', `/hosts/${host.id}/mode`, { mode, note: '' }),
  );
  if (done === null) return;
  const undo = { label: texts.undo, run: () => void setMode(host, mode === 'watch' ? 'block' : 'watch') };
  toasts.show(
    host.id,
    mode === 'watch' ? texts.excludedToast(host.name) : texts.includedToast(host.name),
    undo,
  );
  await hosts.load();
}

/**
 * Lists what is stored on a host or refers to it. A user who may only remove hosts gets no list.
 */
async function tiesOf(host: Host): Promise<string[]> {
  const hostServers = await api.get<HostServers>(`/hosts/${host.id}/servers`).catch(() => null);
  return (hostServers?.ties ?? []).map(({ kind, name, count }) => texts.ties[kind](name, count));
}

export async function remove(host: Host): Promise<void> {
  const items = await tiesOf(host);
  const question = {
    title: texts.removeTitle(host.name),
    text: items.length === 0 ? texts.removeText : `${texts.removeText} ${texts.removeLoses}`,
    items,
    yes: texts.removeYes,
    typed: host.name,
  };
  if (!(await questions.ask(question))) return;
  const done = await attempt(host.id, () => api.write<Written>('DELETE', `/hosts/${host.id}`));
  if (done !== null) {
    toasts.show(host.id, texts.removed(host.name));
    route.go('/hosts');
  }
  await hosts.load();
}
