/** The sentences that say whether a telephone system works. Pure. */

import { words } from '../../../words';
import { duration } from '../../../lib/countdown';
import type { Phone, Service, Trunk } from '../../../lib/dto';
import { shortTime } from '../../../lib/format';
import { safeText } from '../../../lib/text';
import type { Server } from '../../compute/dto';

/** A system that grants registrations of at most this length needs no advice. */
const SHORT_REGISTRATION_SECONDS = 150;

/** For example: `42 phones at 3 addresses, 5 calls.` */
export function counts({ phones, at_least_phones: min, addresses, calls }: Service): string {
  const texts = words.service;
  if (phones === null && min === null && calls === null) return `${texts.bothUnknown}.`;
  const many =
    phones !== null
      ? texts.phoneCount(phones)
      : min !== null && min > 0
        ? texts.atLeast(texts.phoneCount(min))
        : texts.phonesUnknown;
  return `${phones && addresses ? texts.phonesAt(many, addresses) : many}, ${calls === null ? texts.callsUnknown : texts.callCount(calls)}.`;
}

/** What is wrong although the system may answer. */
export function flaws({
  failing,
  blocked_addresses: blocked,
  failed_percent: failed,
  unreachable_phones: unreachable,
  failing_accounts: accounts,
}: Service): string {
  const texts = words.service;
  return [
    ...failing.map((side) => !(side === 'block' && blocked) && texts.sides[side]),
    blocked && texts.blocked(blocked),
    unreachable && texts.unreachable(unreachable),
    accounts && texts.failingAccounts(accounts),
    failed && texts.failing(failed),
  ]
    .filter(Boolean)
    .join(' ');
}

/** How long its phones could be away after a move, and how to shorten that. */
export function timeAway({ longest_registration_seconds: seconds }: Service): string | null {
  const texts = words.service;
  if (seconds === null) return null;
  const time = texts.awayFor(duration(seconds * 1000));
  return seconds <= SHORT_REGISTRATION_SECONDS ? time : `${time} ${texts.shorten}`;
}

/** What is wrong with each trunk that is not registered. */
export function trunkTroubles(trunks: readonly Trunk[]): { headline: string; advice: string }[] {
  const texts = words.service;
  return trunks.flatMap(({ registrar, account, state, status }) => {
    const carrier = safeText(registrar);
    const trunk = texts.trunk(safeText(account)).trimEnd();
    if (state === 'registered') return [];
    if (state === 'refused')
      return { headline: texts.trunkRefused(carrier, trunk, status), advice: texts.trunkRefusedHelp };
    if (state === 'expired')
      return { headline: texts.trunkExpired(carrier, trunk), advice: texts.trunkExpiredHelp };
    return { headline: texts.trunkUnanswered(carrier, trunk), advice: texts.trunkUnansweredHelp };
  });
}

/** The likely reason for what is unknown of a running server; empty if all is known. */
export function whyUnknown({ state, service, check, nics }: Server): string {
  const texts = words.service.whyUnknown;
  const lacksCounts = service.phones === null || service.calls === null;
  if (state !== 'running' || (service.state !== 'unknown' && !lacksCounts)) return '';
  if (nics.length === 0) return texts.isolated;
  if (service.state !== 'unknown') return texts.unseen;
  return check === 'auto' ? texts.unasked : check === 'off' ? texts.off : texts.noReply;
}

/** For example: `Copy 40 s old, backup checked at 02:41.` */
export function copies(
  { recovery, backup, shared_with }: Server,
  now: number,
): { text: string; isBad: boolean } {
  const texts = words.service;
  const age = recovery?.age_seconds ?? null;
  const none = shared_with ? words.servers.shared.pool : texts.noReplica;
  const copy = age === null ? none : (recovery?.late ? texts.lateReplica : texts.copy)(duration(age * 1000));
  return {
    text: `${copy}, ${backedUp(backup, now)}.`,
    isBad: recovery?.late === true || backup?.passed === false,
  };
}

function backedUp(backup: Server['backup'], now: number): string {
  const texts = words.service;
  if (backup === null) return texts.noBackup;
  if (backup.checked_at === null || backup.passed === null)
    return texts.backupUnchecked(shortTime(backup.taken_at, now));
  return (backup.passed ? texts.backupPassed : texts.backupFailed)(shortTime(backup.checked_at, now));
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
  return texts[code ?? '']?.(number ?? 0) ?? safeText(cause);
}
