/** Positions on the strip of the next 24 hours, in per cent of its width. Pure. */

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

export function place(at: number, lengthMs: number, now: number): { left: number; width: number } {
  const left = Math.min(Math.max((at - now) / DAY_MS, 0), 1) * 100;
  return { left, width: Math.min((lengthMs / DAY_MS) * 100, 100 - left) };
}

/** The full hours of the browser's zone that get a label: each fourth, with room to both edges. */
export function hours(now: number): number[] {
  const first = new Date(now).setMinutes(0, 0, 0);
  const all = Array.from({ length: 22 }, (_, hour) => first + (hour + 2) * HOUR_MS);
  return all.filter((at) => new Date(at).getHours() % 4 === 0);
}
