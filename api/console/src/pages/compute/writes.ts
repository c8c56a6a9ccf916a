/** What forms and buttons share: telling how a write or its task ended. */

import { words } from '../../words';
import * as api from '../../lib/api';
import { attempt } from '../../state/attempt';
import { refresh } from '../../state/polled.svelte';
import { toasts } from '../../state/toasts.svelte';
import type { Started, Task } from './dto';

const WATCH_MS = 1500;
/** After a quarter of an hour only the list of tasks shows the end. */
const MAX_LOOKS = 600;

/** Says that a write is done, and shows its effect. */
export function done(about: string, text: string): void {
  toasts.say(about, text);
  void refresh();
}

/** The write of a button. */
export async function act(about: string, text: string, write: () => Promise<unknown>): Promise<void> {
  if ((await attempt(about, write)) !== null) done(about, text);
}

/** Says that a task has begun, and later how it ended, on whichever page the user is then. */
export function began(about: string, kind: Task['kind'], { task }: Pick<Started, 'task'>): void {
  const name = `${words.compute.kinds[kind]} ${about}`;
  done(about, words.compute.began(name));
  if (task !== null) void watch(about, name, task);
}

async function watch(about: string, name: string, id: string): Promise<void> {
  for (let looks = 0; looks < MAX_LOOKS; looks += 1) {
    await new Promise((resolve) => setTimeout(resolve, WATCH_MS));
    const task = await api.get<Task>(`/vps-tasks/${id}`).catch(() => null);
    if (task === null) return;
    if (task.state === 'running') continue;
    const text = [`${name}: ${words.compute.states[task.state].toLowerCase()}.`, task.problem?.detail, ...findings(task)].filter(Boolean).join(' ');
    if (task.state === 'failed' || task.answers_sip === false) toasts.complain(about, text);
    else toasts.say(about, text);
    return refresh();
  }
}

/** What a task found out that its state does not say. */
export function findings({ answers_sip: answers, mac_held_by: holder, overdue, stop }: Task): string[] {
  const say = words.compute;
  return [answers !== null && (answers ? say.answers : say.silent), holder !== null && say.newMac(holder), overdue && say.overdue, stop?.graceful === false && say.killed(stop.grace_seconds)].filter((text) => text !== false);
}
