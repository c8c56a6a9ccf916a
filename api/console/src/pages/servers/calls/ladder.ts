/** SIP messages as the rungs of a ladder. Pure. */

import { escapeInvisible } from '../../../lib/text';
import type { Leg, Message, Trace } from './dto';

/** A ladder that stays open for days keeps this many messages. */
export const MAX_MESSAGES = 1000;

export interface Rung {
  key: string;
  message: Message;
  peer: string;
  /** The side of the telephone system on which the peer stands. */
  side: 'left' | 'right';
}

const peerOf = ({ inbound, source, destination }: Message): string => (inbound ? source : destination);

/** The first leg is on the left, and all others are on the right. */
export function rungsOf(messages: readonly Message[], [first, ...others]: readonly Leg[]): Rung[] {
  // A proxy keeps the Call-ID, so that only the peer tells its legs apart.
  const isShared = others.some(({ call_id: id }) => id === first?.call_id);
  const isLeft = (message: Message) =>
    first === undefined ||
    (message.call_id === first.call_id && (!isShared || peerOf(message) === endpointOf(first)));
  const repeats = new Map<number, number>();
  return messages.map((message) => {
    const repeat = repeats.get(message.micros) ?? 0;
    repeats.set(message.micros, repeat + 1);
    return {
      key: `${message.micros} ${repeat}`,
      message,
      peer: peerOf(message),
      side: isLeft(message) ? 'left' : 'right',
    };
  });
}

export const endpointOf = ({ address, port }: Leg): string =>
  address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;

/** Challenges and the answer to a CANCEL are part of calls that work. */
export const isRefusal = ({ label }: Message): boolean => /^(?!401|407|487)[4-6]\d\d\b/.test(label);

export const textOf = ({ text }: Message): string =>
  text.trimEnd().split(/\r?\n/).map(escapeInvisible).join('\n');

/** Appends newer messages to a trace. After a gap, only the newer ones stay. */
export function extended(before: Trace | null, newer: Trace): Trace {
  if (before === null || newer.more) return newer;
  const all = [...before.messages, ...newer.messages];
  return { ...newer, messages: all.slice(-MAX_MESSAGES), more: before.more || all.length > MAX_MESSAGES };
}
