/** The sentences that say how a call went, from its codes and figures. Pure. */

import { words } from '../../words';
import { duration } from '../../lib/countdown';
import { visible } from '../../lib/text';
import { decimal } from '../compute/units';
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
export const isFaulty = ({ state, blame }: Call): boolean => state === 'failed' || blame !== null;
export const lengthOf = ({ state, seconds }: Call): string =>
  seconds > 0 || state === 'completed' ? duration(seconds * 1000) : '';

export function verdictOf(call: Call): { what: string; why: string } {
  const say = words.calls;
  if (call.blame !== null)
    return {
      what: `${call.one_way ? say.oneWay : say.badSound}: ${say.blames[call.blame]}.`,
      why: evidence(call),
    };
  if (call.state === 'failed') return failure(call);
  if (call.status === DECLINED) return { what: say.declined, why: '' };
  const why = call.state === 'completed' && call.ended_by !== null ? say.hungUp[call.ended_by] : '';
  return { what: say.states[call.state], why };
}

function evidence({ finding, legs }: Call): string {
  const say = words.calls;
  if (finding === null) return '';
  const figures = say.figures(percent(finding.loss_percent), millis(finding.jitter_ms));
  const seen = say.findings[finding.code](peerOf(legs[finding.leg]), figures, percent(finding.loss_percent));
  return finding.cause === null ? seen : `${seen} ${say.strains[finding.cause](finding.amount)}`;
}

function failure({ status, ended_by: ender, legs }: Call): { what: string; why: string } {
  const say = words.calls;
  const callee = legs.findLast(({ inbound }) => !inbound);
  if (callee?.status === null) return { what: say.failed(status), why: say.noResponse(peerOf(callee)) };
  if (status === null) return { what: say.failed(status), why: say.noResponse(say.theSystem) };
  // A system often gives the caller another status than it got from the callee.
  const [who, first] =
    ender === 'callee' ? [peerOf(callee), callee?.status ?? status] : [say.theSystem, status];
  const reason = REASONS.find(([, statuses]) => statuses.includes(first))?.[0];
  return {
    what: say.failed(status),
    why: `${say.refusedBy(who, first === status ? null : first)}${reason === undefined ? '' : `: ${say.reasons[reason]}`}.`,
  };
}

function peerOf(leg: Leg | undefined): string {
  const say = words.calls;
  if (leg === undefined) return say.thePeer;
  return leg.side === 'carrier'
    ? say.theCarrier(leg.address)
    : say.thePhone(visible(leg.account), leg.address);
}
