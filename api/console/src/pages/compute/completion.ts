/** Lets a form wait for the end of its task. */

import { words } from '../../words';
import * as api from '../../lib/api';
import { Problem } from '../../lib/problem';
import type { Started, Task } from './dto';
import { inOneLine, reasonOf } from './reason';
import { announceTask } from './writes';

const LOOK_MS = 700;

/**
 * Waits until the task has completed, or `signal` is aborted. Any other end is thrown as a refusal,
 * with the task's `problem` among its members.
 */
export async function completion(id: string | null, signal: AbortSignal): Promise<void> {
  while (id !== null) {
    const { state, problem } = await api.get<Task>(`/vps-tasks/${id}`, {}, signal);
    if (state === 'completed') return;
    if (state !== 'running')
      throw new Problem(
        409,
        problem?.code ?? state,
        problem ? inOneLine(reasonOf(problem)) : words.compute.states[state],
        null,
        { ...problem },
      );
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
  }
}

/**
 * A short task for which a form waits. If the user closes the form first, a message says how the
 * task has ended.
 */
export class Awaited {
  #waiting = new AbortController();
  #tell: (() => void) | null = null;

  async finish(about: string, kind: Task['kind'], started: Pick<Started, 'task'>): Promise<void> {
    this.#tell = () => announceTask(about, kind, started);
    // The form may have been closed while its request was under way.
    if (this.#waiting.signal.aborted) this.#tell();
    await completion(started.task, this.#waiting.signal).finally(() => (this.#tell = null));
  }

  /** Call it when the form closes. */
  leave(): void {
    this.#waiting.abort();
    this.#tell?.();
  }
}
