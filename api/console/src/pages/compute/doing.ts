/** What a task at work does and waits for, without the names of its steps. Pure. */

import { words } from '../../words';
import { duration } from '../../lib/countdown';
import { shortTime } from '../../lib/format';
import type { Task } from './dto';
import { withoutShellAdvice, type Reason } from './reason';
import { size, speed } from './units';

type Step = Task['steps'][number];

const STEPS: Partial<Record<keyof typeof words.tasks.doing, Step[]>> = {
  preparing: ['snapshot', 'check_target', 'check_hardware', 'make_volume', 'unpack'],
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
  stopping: ['stop'],
  starting: ['start', 'check_arrival'],
  trying: ['try'],
  removing: ['wipe'],
  returning: ['stop_at_target', 'recover_volume'],
  waiting: ['await_idle'],
};

/** `Copying the data · 40 MiB of 100 MiB · 20 Mbps · about 26 s left` */
export function doing(
  task: Pick<Task, 'steps' | 'steps_done' | 'done_bytes' | 'total_bytes' | 'attempt'> & {
    rate: { mbps: number } | null;
  },
): string {
  const say = words.tasks;
  const { done_bytes: done, total_bytes: total, rate } = task;
  const step = task.steps[task.steps_done];
  const kind = (Object.keys(STEPS) as (keyof typeof STEPS)[]).find(
    (kind) => step !== undefined && STEPS[kind]?.includes(step),
  );
  const leftMs = done && total && rate?.mbps && done < total && ((total - done) * 8) / rate.mbps / 1000;
  return [
    say.doing[kind ?? 'working'],
    done && (total ? words.compute.of(size(done), size(total)) : size(done)),
    rate?.mbps && speed(rate.mbps),
    leftMs && say.left(duration(leftMs)),
    task.attempt > 1 && say.again,
  ]
    .filter(Boolean)
    .join(' · ');
}

const CAUSES = [
  ['olderCopy', /^host (\S+) removes an older copy first$/],
  ['hostSilent', /^host (\S+) does not answer$/],
  ['enginesSilent', /^the engine service of host (\S+) does not answer$/],
  ['stopped', /^Palisade has stopped on host (\S+), which has taken a long lease$/],
] as const;

/** `waits_for` has no code, so its sentence is read. Its time is UTC, and is shown in the page's zone. */
export function waitOf(waitsFor: string, now: number): Reason {
  const say = words.tasks.waits;
  const [cause = '', lease = ''] = waitsFor.split('; ');
  const [kind, pattern] = CAUSES.find(([, pattern]) => pattern.test(cause)) ?? [];
  const [, left, day, time] =
    /^the takeover waits (?:up to )?(.+) for the end of the lease(?:, until (\S+) (\S+) UTC)?$/.exec(lease) ??
    [];
  if (kind === undefined || (lease !== '' && left === undefined))
    return { text: '', detail: withoutShellAdvice(waitsFor) };
  const wait =
    left === undefined
      ? ''
      : day === undefined
        ? say.atMost(left)
        : say.until(left, shortTime(`${day}T${time}Z`, now));
  return { text: `${say[kind](pattern?.exec(cause)?.[1] ?? '')} ${wait}`.trim(), detail: '' };
}

/** Why a copy did not build on the last recovery point. */
export function fallbackOf(reason: string): Reason {
  const say = words.tasks.fallbacks;
  const failure = /^the incremental copy failed, sending FULL: (.*)/s.exec(reason)?.[1];
  if (failure !== undefined) return { text: say.failed, detail: withoutShellAdvice(failure) };
  if (reason.includes('is no longer common'))
    return { text: reason.endsWith('FULL') ? say.full : say.older, detail: '' };
  return reason.startsWith('the target has recovery point')
    ? { text: say.there, detail: '' }
    : { text: '', detail: withoutShellAdvice(reason) };
}
