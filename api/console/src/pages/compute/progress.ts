/** What a task at work does and waits for, without the names of its steps. Pure. */

import { words } from '../../words';
import { duration } from '../../lib/countdown';
import { shortTime } from '../../lib/format';
import type { Task } from './dto';
import { translateReason, type Reason } from './reason';
import { size, speed } from './units';

type Step = Task['steps'][number];

const STEPS: Partial<Record<keyof typeof words.tasks.doing, Step[]>> = {
  preparing: ['snapshot', 'check_target', 'check_hardware', 'make_volume', 'unpack', 'fence', 'attach'],
  copying: [
    'send',
    'second_snapshot',
    'second_send',
    'recheck_target',
    'last_snapshot',
    'last_send',
    'receive',
    'upload',
    'send_to_site',
    'fetch',
    'last_fetch',
    'migrate',
  ],
  stopping: ['stop', 'detach'],
  starting: ['start', 'check_arrival'],
  trying: ['try'],
  removing: ['wipe'],
  returning: ['stop_at_target', 'recover_volume'],
  waiting: ['await_idle', 'await_idle_again', 'await_rollback'],
  updating: ['run_command'],
  checking: ['check_service', 'await_service'],
};

/** For example: `Copying the data · 40 MiB of 100 MiB · 20 Mbps · about 26 s left` */
export function progressText(
  task: Pick<Task, 'steps' | 'steps_done' | 'done_bytes' | 'total_bytes' | 'attempt'> & {
    rate: { mbps: number } | null;
  },
): string {
  const texts = words.tasks;
  const { done_bytes: done, total_bytes: total, rate } = task;
  const step = task.steps[task.steps_done];
  const kind = (Object.keys(STEPS) as (keyof typeof STEPS)[]).find(
    (kind) => step !== undefined && STEPS[kind]?.includes(step),
  );
  const leftMs = done && total && rate?.mbps && done < total && ((total - done) * 8) / rate.mbps / 1000;
  return [
    texts.doing[kind ?? 'working'],
    done && (total ? words.compute.of(size(done), size(total)) : size(done)),
    rate?.mbps && speed(rate.mbps),
    leftMs && texts.left(duration(leftMs)),
    task.attempt > 1 && texts.again,
  ]
    .filter(Boolean)
    .join(' · ');
}

const WAITS = {
  older_copy: 'olderReplica',
  host_silent: 'hostSilent',
  engines_silent: 'enginesSilent',
  long_lease: 'stopped',
} as const;

/** Why a task makes no progress. The end of a lease is shown in the page's zone. */
export function waitOf({ wait, waits_for }: Pick<Task, 'wait' | 'waits_for'>, now: number): Reason {
  const texts = words.tasks.waits;
  const kind = wait && WAITS[wait.code];
  if (!wait || !kind) return translateReason(null, null, waits_for ?? '');
  const cause = texts[kind](wait.host);
  if (wait.lease_seconds === null) return { text: cause, detail: '' };
  const left = duration(wait.lease_seconds * 1000);
  const lease =
    wait.lease_until === null ? texts.atMost(left) : texts.until(left, shortTime(wait.lease_until, now));
  return { text: `${cause} ${lease}`, detail: '' };
}

/** Why a copy did not build on the last recovery point. */
export function fallbackOf({
  fallback,
  fallback_reason,
}: Pick<Task, 'fallback' | 'fallback_reason'>): Reason {
  const labels = words.tasks.fallbacks;
  const texts = {
    incremental_failed: labels.failed,
    older_base: labels.older,
    no_base: labels.full,
    at_target: labels.there,
  };
  return translateReason(fallback && texts[fallback.code], fallback?.error, fallback_reason ?? '');
}
