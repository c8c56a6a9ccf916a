/** A change of how long calls are kept. Pure. */

import { bytes, whole } from '../../compute/fields';
import type { Settings } from './dto';

const MEMBERS = ['summary_days', 'message_days', 'size_bytes'] as const;

type Member = (typeof MEMBERS)[number];
export type Typed = Record<Member, string>;
type Change = Partial<Record<Member, number>>;

/** Returns only the changed members. Call it within `Sending.run`. */
export function changeOf(before: Settings, typed: Typed): Change {
  const days = whole('summary_days', typed.summary_days, 0, before.max_summary_days);
  const after = {
    summary_days: days,
    message_days: Math.min(days, whole('message_days', typed.message_days, 0, before.max_message_days)),
    size_bytes: before.size_bytes === null ? null : bytes('size_bytes', typed.size_bytes),
  };
  return Object.fromEntries(
    MEMBERS.filter((name) => after[name] !== before[name]).map((name) => [name, after[name]]),
  );
}

export const erases = (before: Settings, change: Change): boolean =>
  MEMBERS.some((name) => (change[name] ?? Infinity) < (before[name] ?? 0));
