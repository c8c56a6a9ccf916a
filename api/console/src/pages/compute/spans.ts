/** Lengths of time in forms, and the wait for a moment without a call. */

import { words } from '../../words';
import { refuse } from './fields';

const SECONDS = { d: 86_400, h: 3600, m: 60, s: 1 } as const;

export const DEFAULT_DEADLINE = '30m';

/** Reads `90s`, `30 min` or `1h 30m` as seconds. Only 0 needs no unit. */
export function readSpan(text: string): number | null {
  const plain = text.toLowerCase().replace(/\s+/g, '').replace('min', 'm');
  if (plain === '0') return 0;
  if (!/^(?:\d{1,7}[dhms]){1,4}$/.test(plain)) return null;
  return [...plain.matchAll(/(\d+)(.)/g)].reduce(
    (sum, [, number, unit]) => sum + Number(number) * SECONDS[unit as keyof typeof SECONDS],
    0,
  );
}

/** The text that {@link readSpan} reads as these seconds. */
export function writeSpan(seconds: number): string {
  if (seconds === 0) return '0';
  const [unit, length] = Object.entries(SECONDS).find(([, length]) => seconds % length === 0) ?? ['s', 1];
  return `${seconds / length}${unit}`;
}

/** Reads a field as seconds. Call it within `Sending.run`. */
export function span(field: string, text: string, min: number, max: number): number {
  const seconds = readSpan(text);
  return seconds !== null && min <= seconds && seconds <= max
    ? seconds
    : refuse(field, words.compute.notSpan(text, writeSpan(min), writeSpan(max)));
}

export const deadlineOf = (text: string): number => span('deadline_seconds', text, 0, SECONDS.d);

/** The members of a request that waits for a moment without a call, unless `deadline` is null. */
export const whenIdle = (deadline: string | null) =>
  deadline === null ? { when_idle: false } : { when_idle: true, deadline_seconds: deadlineOf(deadline) };
