/** For a form that waits for its task. */

import { words } from '../../words';
import * as api from '../../lib/api';
import { Problem } from '../../lib/problem';
import type { Task } from './dto';

const LOOK_MS = 700;

/** Waits until the task has completed, or `signal` is aborted. Any other end is thrown as a refusal. */
export async function completion(id: string | null, signal: AbortSignal): Promise<void> {
  while (id !== null) {
    const { state, problem } = await api.get<Task>(`/vps-tasks/${id}`, {}, signal);
    if (state === 'completed') return;
    if (state !== 'running') throw new Problem(409, problem?.code ?? state, problem?.detail ?? words.compute.states[state]);
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
  }
}
