/** Reports how a task has ended. */

import { words } from '../../words';
import * as api from '../../lib/api';
import { refresh } from '../../state/polled.svelte';
import { toasts } from '../../state/toasts.svelte';
import type { Task } from './dto';
import { phonesBack } from './phones-back';
import { inOneLine, reasonOf } from './reason';

const WATCH_MS = 1500;
/** After a quarter of an hour only the list of tasks shows the end. */
const MAX_LOOKS = 600;

/** Waits for the end of a task, and reports it in a message. */
export async function watch(about: string, name: string, id: string): Promise<void> {
  for (let looks = 0; looks < MAX_LOOKS; looks += 1) {
    await new Promise((resolve) => setTimeout(resolve, WATCH_MS));
    const task = await api.get<Task>(`/vps-tasks/${id}`).catch(() => null);
    if (task === null) return;
    if (task.state === 'running') continue;
    const text = [
      `${name}: ${words.compute.states[task.state].toLowerCase()}.`,
      task.problem && inOneLine(reasonOf(task.problem)),
      ...findings(task),
    ]
      .filter(Boolean)
      .join(' ');
    if (task.state === 'failed' || task.answers_sip === false) toasts.complain(about, text);
    else toasts.show(about, text);
    return refresh();
  }
}

/** What a task found out that its state does not say. */
export function findings(task: Task): string[] {
  const { answers_sip: answers, mac_held_by: holder, overdue, stop, phones_back: phones } = task;
  const texts = words.compute;
  return [
    answers !== null && (answers ? texts.answers : texts.silent),
    holder !== null && texts.newMac(holder),
    overdue && texts.overdue,
    stop?.graceful === false && texts.killed(stop.grace_seconds),
    phones !== null && phonesBack(phones, task.awaits_phones),
  ].filter((text) => text !== false);
}
