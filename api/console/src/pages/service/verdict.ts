/** The sentences that say whether a telephone system works. Pure. */

import { words } from '../../words';
import { duration } from '../../lib/countdown';
import type { Phone, Service, Trunk } from '../../lib/dto';
import { shortTime } from '../../lib/format';
import { visible } from '../../lib/text';
import type { Server } from '../compute/dto';

/** A system that grants no more needs no advice. */
const SHORT_REGISTRATION_SECONDS = 150;

/** `42 phones at 3 addresses, 5 calls.` */
export function counts({ phones, at_least_phones: least, addresses, calls }: Service): string {
  const say = words.service;
  if (phones === null && least === null && calls === null) return `${say.bothUnknown}.`;
  const many =
    phones !== null
      ? say.phoneCount(phones)
      : least !== null && least > 0
        ? say.atLeast(say.phoneCount(least))
        : say.phonesUnknown;
  return `${phones && addresses ? say.phonesAt(many, addresses) : many}, ${calls === null ? say.callsUnknown : say.callCount(calls)}.`;
}

/** What is wrong although the system may answer. */
export function flaws({
  failing,
  blocked_addresses: blocked,
  failed_percent: failed,
  unreachable_phones: unreachable,
  failing_accounts: accounts,
}: Service): string {
  const say = words.service;
  return [
    ...failing.map((side) => !(side === 'block' && blocked) && say.sides[side]),
    blocked && say.blocked(blocked),
    unreachable && say.unreachable(unreachable),
    accounts && say.failingAccounts(accounts),
    failed && say.failing(failed),
  ]
    .filter(Boolean)
    .join(' ');
}

/** How long its phones could be away after a move, and how to shorten that. */
export function timeAway({ longest_registration_seconds: seconds }: Service): string | null {
  const say = words.service;
  if (seconds === null) return null;
  const time = say.awayFor(duration(seconds * 1000));
  return seconds <= SHORT_REGISTRATION_SECONDS ? time : `${time} ${say.shorten}`;
}

/** What is wrong with each trunk that is not registered. */
export function trunkTroubles(trunks: readonly Trunk[]): { what: string; advice: string }[] {
  const say = words.service;
  return trunks.flatMap(({ registrar, account, state, status }) => {
    const carrier = visible(registrar);
    const trunk = say.trunk(visible(account)).trimEnd();
    if (state === 'registered') return [];
    if (state === 'refused')
      return { what: say.trunkRefused(carrier, trunk, status), advice: say.trunkRefusedMore };
    if (state === 'expired') return { what: say.trunkExpired(carrier, trunk), advice: say.trunkExpiredMore };
    return { what: say.trunkUnanswered(carrier, trunk), advice: say.trunkUnansweredMore };
  });
}

/** The likely reason for what is unknown of a running server; empty if all is known. */
export function whyUnknown({ state, service, check, nics }: Server): string {
  const say = words.service.whyUnknown;
  const lacksCounts = service.phones === null || service.calls === null;
  if (state !== 'running' || (service.state !== 'unknown' && !lacksCounts)) return '';
  if (nics.length === 0) return say.isolated;
  if (service.state !== 'unknown') return say.unseen;
  return check === 'auto' ? say.unasked : check === 'off' ? say.off : say.noReply;
}

/** `Copy 40 s old, backup checked at 02:41.` */
export function copies(
  { recovery, backup, shared_with }: Server,
  now: number,
): { text: string; isBad: boolean } {
  const say = words.service;
  const age = recovery?.age_seconds ?? null;
  const none = shared_with ? words.servers.shared.pool : say.noReplica;
  const copy = age === null ? none : (recovery?.late ? say.lateReplica : say.copy)(duration(age * 1000));
  return {
    text: `${copy}, ${backedUp(backup, now)}.`,
    isBad: recovery?.late === true || backup?.passed === false,
  };
}

function backedUp(backup: Server['backup'], now: number): string {
  const say = words.service;
  if (backup === null) return say.noBackup;
  if (backup.checked_at === null || backup.passed === null)
    return say.backupUnchecked(shortTime(backup.taken_at, now));
  return (backup.passed ? say.backupPassed : say.backupFailed)(shortTime(backup.checked_at, now));
}

/** The number of phones at each blocked address. */
export function blockedAddresses(phones: readonly Phone[]): [address: string, phones: number][] {
  const found = new Map<string, number>();
  for (const { address, blocked } of phones) if (blocked) found.set(address, (found.get(address) ?? 0) + 1);
  return [...found];
}

export function causeOf({
  cause,
  cause_code: code,
  cause_number: number,
}: NonNullable<Server['endings']>): string {
  const texts: Record<string, ((number: number) => string) | undefined> = words.service.causes;
  return texts[code ?? '']?.(number ?? 0) ?? visible(cause);
}
