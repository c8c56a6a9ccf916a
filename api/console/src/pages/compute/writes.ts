/** Helpers of forms and buttons: who is offered a write, and the messages that report its end. */

import { words } from '../../words';
import type { Privilege } from '../../lib/dto';
import { attempt } from '../../state/attempt';
import { showsPast } from '../../state/past.svelte';
import { refresh } from '../../state/polled.svelte';
import { may } from '../../state/session.svelte';
import { toasts } from '../../state/toasts.svelte';
import type { Started, Task } from './dto';

/** Whether the user is offered an action. A page of the past has none. */
export const mayAct = (privilege: Privilege): boolean => may(privilege) && !showsPast();

/** Says that a write is done, and shows its effect. */
export function announceDone(about: string, text: string): void {
  toasts.show(about, text);
  void refresh();
}

/** Runs the write of a button, and reports the result. */
export async function runAction(about: string, text: string, write: () => Promise<unknown>): Promise<void> {
  if ((await attempt(about, write)) !== null) announceDone(about, text);
}

/** Says that a task has begun, and later how it ended, on whichever page the user is then. */
export function announceTask(
  about: string,
  kind: Task['kind'],
  { task, dropped = [] }: Pick<Started, 'task' | 'dropped'>,
): void {
  const name = `${words.compute.kinds[kind]} ${about}`;
  announceDone(about, words.compute.began(name));
  if (dropped.length > 0)
    toasts.complain(`settings of ${about}`, words.compute.dropped(about, dropped.join(', ')));
  if (task !== null) void announceEnd(about, name, task);
}

async function announceEnd(about: string, name: string, task: string): Promise<void> {
  // A host with a newer console lacks this file. The list of tasks still shows the end.
  const ending = await import('./ending').catch(() => null);
  await ending?.watch(about, name, task);
}
