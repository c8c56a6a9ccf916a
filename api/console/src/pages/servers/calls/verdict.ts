/** The sentences that say how a call went, from its codes and numbers. Pure. */

import { words } from '../../../words';
import { duration } from '../../../lib/countdown';
import { safeText } from '../../../lib/text';
import { decimal } from '../../compute/units';
import type { Call, Leg } from './dto';

const REASONS: [reason: keyof typeof words.calls.reasons, statuses: number[]][] = [
  ['password', [401, 407]],
  ['credit', [402]],
  ['forbidden', [403]],
  ['unknownNumber', [404, 410, 604]],
  ['timeout', [408, 504]],
  ['unavailable', [480]],
  ['loop', [482, 483]],
  ['incomplete', [484]],
  ['codec', [415, 488, 606]],
  ['error', [500, 502]],
  ['noService', [503]],
];
const DECLINED = 603;

export const percent = (value: number): string => `${decimal(value)}\u00a0%`;
export const millis = (value: number): string => `${decimal(value)}\u00a0ms`;
export const lasts = ({ state }: Call): boolean => state === 'ringing' || state === 'talking';
export const isFaulty = ({ state, blame }: Call): boolean =>
  state === 'failed' || state === 'dropped' || blame !== null;
/** A second of a call, such as 1:05. */
export const clockOf = (second: number): string =>
  `${Math.floor(second / 60)}:${String(second % 60).padStart(2, '0')}`;
export const lengthOf = ({ state, seconds }: Call): string =>
  seconds > 0 || state === 'completed' ? duration(seconds * 1000) : '';

export function verdictOf(call: Call): { headline: string; why: string } {
  const texts = words.calls;
  const why = [failureOf(call), evidence(call)].filter(Boolean).join(' ');
  if (call.blame !== null && call.state !== 'dropped')
    return { headline: `${call.one_way ? texts.oneWay : texts.badSound}: ${texts.blames[call.blame]}.`, why };
  if (call.state === 'failed') return { headline: texts.failed(call.status), why };
  if (call.status === DECLINED) return { headline: texts.declined, why: '' };
  if (call.state === 'busy') return { headline: texts.states.busy, why: '' };
  const hasCallee = call.legs.some(({ inbound, outcome }) => !inbound && outcome === 'answered');
  if (call.state === 'completed' && why !== '' && !hasCallee) return { headline: texts.systemAnswered, why };
  const end = call.state === 'completed' && call.ended_by !== null ? texts.hungUp[call.ended_by] : '';
  return { headline: texts.states[call.state], why: why || end };
}

function evidence({ finding, legs }: Call): string {
  const texts = words.calls;
  if (!finding) return '';
  const { code, cause, from_second: from, until_second: until } = finding;
  const peer = peerOf(legs[finding.leg]);
  if (code === 'delayed') return texts.delayed(peer, millis(finding.round_trip_ms ?? 0));
  const metrics = texts.metrics(percent(finding.loss_percent), millis(finding.jitter_ms));
  return [
    code === 'misdirected'
      ? texts.misdirected(peer, finding.sent_to ?? '', finding.comes_from ?? '')
      : texts.findings[code](peer, metrics),
    until > 0 && texts.when(clockOf(from), clockOf(until)),
    cause !== null && texts.strains[cause](finding.amount),
  ]
    .filter(Boolean)
    .join(' ');
}

function failureOf(call: Call): string {
  const texts = words.calls;
  if (!call.failure) return call.state === 'failed' ? byStatuses(call) : '';
  const { code, leg, by_peer: isByPeer, status } = call.failure;
  const who = isByPeer ? peerOf(call.legs[leg]) : texts.theSystem;
  if (code === 'refused') return refusal(who, status ?? 0, call);
  if (code === 'no_acknowledgement' && !isByPeer) return texts.ackLost(peerOf(call.legs[leg]));
  return texts.failures[code](who, status ?? 0);
}

/** A record of 0.2.0 names no failure. */
function byStatuses(call: Call): string {
  const texts = words.calls;
  const callee = call.legs.findLast(({ inbound }) => !inbound);
  if (callee?.status === null) return texts.noResponse(peerOf(callee));
  if (call.status === null) return texts.noResponse(texts.theSystem);
  return call.ended_by === 'callee'
    ? refusal(peerOf(callee), callee?.status ?? call.status, call)
    : refusal(texts.theSystem, call.status, call);
}

/** A system often gives the caller another status than it got from the callee. */
function refusal(who: string, status: number, call: Call): string {
  const texts = words.calls;
  const reason = REASONS.find(([, statuses]) => statuses.includes(status))?.[0];
  const refused = texts.refusedBy(who, status === call.status ? null : status);
  return reason === undefined ? `${refused}.` : `${refused}: ${texts.reasons[reason]}.`;
}

function peerOf(leg: Leg | undefined): string {
  const texts = words.calls;
  if (leg === undefined) return texts.thePeer;
  if (leg.side === 'phone') return texts.thePhone(safeText(leg.account), leg.address);
  return leg.side_is_guess ? texts.theAddress(leg.address) : texts.theCarrier(leg.address);
}
