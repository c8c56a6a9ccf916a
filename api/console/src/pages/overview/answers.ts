/** The host's four answers in words, with the counts behind them. Pure. */

import type { components } from '$openapi';
import { words } from '../../words';
import { duration } from '../../lib/countdown';
import type { Alert, Service } from '../../lib/dto';
import { safeText } from '../../lib/text';

export type Overview = components['schemas']['Overview'];

/** A fact, and the list that proves it. */
type Line = [text: string, href?: string];

export interface Answer {
  question: keyof typeof words.overview.questions;
  verdict: [tone: 'bad' | 'warn' | 'good' | 'plain', text: string];
  troubles: Line[];
  facts: Line[];
  next: Required<Line>;
}

/** Alerts about phones that do not work, although their telephone system answers. */
const CUT_OFF = /^(?:phones-(?:blocked|gone|not-back)|address-unreachable|system-silent)$/;
const SYSTEMS = '/settings/endpoints';
const MAIL = '/settings/notifications';
const OUTBOX = `${MAIL}?part=outbox`;

const sum = (counts: readonly (number | null)[]) => counts.reduce<number>((a, b) => a + (b ?? 0), 0);
const when = (isSo: boolean, ...line: Line): Line[] => (isSo ? [line] : []);
const counted = (n: number, text: (n: number) => string, ...href: [string?]) => when(n > 0, text(n), ...href);

/** `nothing` is the text for the case that there is nothing to judge. */
function verdictOf(answer: Overview['answers']['phones'], nothing: string): Answer['verdict'] {
  const texts = words.overview;
  const verdicts: Record<typeof answer, Answer['verdict']> = {
    yes: ['good', texts.yes],
    no: ['bad', texts.no],
    not_all: ['warn', texts.notAll],
    not_yet: ['warn', texts.notYet],
    unknown: ['plain', texts.unknown],
    nothing: ['plain', nothing],
  };
  return verdicts[answer];
}

function phones(
  { answers, health, customers_down: customers }: Overview,
  systems: readonly Service[],
  open: readonly Alert[],
): Answer {
  const texts = words.overview;
  const on = health.servers - health.stopped;
  const checked = systems.filter(({ state }) => state !== 'unknown').length;
  const working = systems.filter(({ state }) => state === 'answering').length;
  const broken = health.down + health.failing;
  const unchecked = on - health.answering - broken + systems.length - checked;
  const unknown = health.unknown + systems.filter(({ phones }) => phones === null).length;
  const registered = health.phones + sum(systems.map((system) => system.phones ?? system.at_least_phones));
  const calls = health.calls + sum(systems.map((system) => system.calls));
  const cutOff = new Set(open.filter(({ kind }) => CUT_OFF.test(kind)).map(({ subject }) => subject.id));
  const troubles = [
    ...counted(health.down, texts.down, '/servers?only=down'),
    ...counted(customers, texts.customersDown, '/customers?only=trouble'),
    ...counted(health.failing, texts.failing, '/servers?only=trouble'),
    ...when(working < checked, texts.systems(working, checked), SYSTEMS),
    ...counted(cutOff.size, texts.cutOff, '/alerts'),
    ...counted(health.bad_calls, texts.badCalls, '/calls?show=bad'),
  ];
  const isEmpty = on + systems.length === 0;
  const [tone, text] = verdictOf(answers.phones, health.servers === 0 ? texts.noServer : texts.noneRuns);
  const next = (): Answer['next'] => {
    if (broken + health.bad_calls > 0) return [texts.seeTrouble, '/servers?only=trouble'];
    return working < checked || (on === 0 && !isEmpty)
      ? [texts.seeSystems, SYSTEMS]
      : [texts.seeServers, '/servers'];
  };
  const facts = [
    ...when(isEmpty, texts.noPhones),
    ...when(health.answering + broken > 0, texts.answering(health.answering, health.answering + broken)),
    ...when(checked > 0 && working === checked, texts.systems(working, checked)),
    ...counted(unchecked, texts.unchecked),
    ...when(registered > 0 || (unknown === 0 && !isEmpty), texts.phones(registered, calls, unknown > 0)),
    ...counted(health.failing_accounts, texts.refused),
  ];
  return {
    question: 'phones',
    verdict: [health.down > 0 ? 'bad' : tone, text],
    troubles,
    facts,
    next: next(),
  };
}

function hosts({ answers, hosts, health, survives }: Overview): Answer {
  const texts = words.overview;
  const all = (fate: 'no_copy' | 'need_a_person' | 'fail_over') => sum(hosts.map((host) => host[fate]));
  const loss = Math.max(0, ...hosts.map((host) => host.loss_seconds ?? 0));
  const isEmpty = health.servers === 0;
  const troubles = [
    ...counted(all('no_copy'), texts.noReplica, '/servers?only=no_copy'),
    ...counted(all('need_a_person'), texts.needPerson, '/recovery'),
    ...when(!isEmpty && hosts.some((host) => !host.keeps_majority), texts.noMajority, '/cluster'),
  ];
  return {
    question: 'hosts',
    verdict: verdictOf(answers.hosts, texts.noServer),
    troubles,
    facts: [
      ...counted(all('fail_over'), texts.failOver),
      ...when(loss > 0, texts.loss(duration(loss * 1000))),
    ],
    next: [survives || isEmpty ? texts.seeFailover : texts.seeGaps, '/recovery'],
  };
}

function backups({ answers, backups, health, gaps }: Overview): Answer {
  const texts = words.overview;
  const troubles = [
    ...counted(backups.no_backup, texts.noBackup, '/servers?only=no_backup'),
    ...counted(backups.late, texts.late, '/servers?sort=-backup'),
    ...counted(
      gaps.find(({ kind }) => kind === 'proof_failed')?.servers ?? 0,
      texts.proofFailed,
      '/recovery',
    ),
  ];
  return {
    question: 'backups',
    verdict: verdictOf(answers.backups, health.servers === 0 ? texts.noServer : texts.noneNeeded),
    troubles,
    facts:
      backups.fresh === 0
        ? []
        : [[texts.fresh(backups.fresh)], [texts.outside(backups.outside)], [texts.proven(backups.proven)]],
    next: backups.ok ? [texts.seeBackups, '/backups'] : [texts.seeGaps, '/recovery'],
  };
}

function alerts({ answers, alerts, gaps }: Overview): Answer {
  const texts = words.overview;
  const [tone, text] = verdictOf(answers.alerts, '');
  const answer = (facts: Line[], ...next: Answer['next']): Answer => ({
    question: 'alerts',
    // One test would settle this, so it is shown as a warning.
    verdict: [tone === 'plain' ? 'warn' : tone, text],
    troubles: counted(alerts.waiting, texts.waiting, OUTBOX),
    facts,
    next,
  });
  const has = (gap: string) => gaps.some(({ kind }) => kind === gap);
  if (alerts.ok) {
    // Beside a webhook, the mail server may be missing or unproven.
    const [first, ...more] =
      alerts.has_mail_server && alerts.mail_accepted_at !== null ? alerts.addresses : [];
    const mail = when(first !== undefined, texts.mailTo(safeText(first ?? ''), more.length));
    return answer(
      [...mail, ...when(alerts.webhook_accepted_at !== null, texts.webhook)],
      texts.seeMail,
      MAIL,
    );
  }
  if (alerts.waiting > 0) return answer([], texts.seeOutbox, OUTBOX);
  if (has('webhook_unproven'))
    return answer([[texts.webhookUnproven]], texts.testWebhook, `${MAIL}?part=webhook`);
  if (!alerts.has_mail_server) return answer([[texts.noMailServer]], texts.setMail, MAIL);
  return has('mail_unproven')
    ? answer([[texts.unproven]], texts.testMail, MAIL)
    : answer([[texts.noRecipient]], texts.setRecipients, `${MAIL}?part=reports`);
}

export const isTrouble = ({ verdict: [tone] }: Answer): boolean => tone === 'bad' || tone === 'warn';

/**
 * The order of the answers is fixed. `systems` holds the service of the external telephone systems.
 */
export function answersOf(overview: Overview, systems: readonly Service[], open: readonly Alert[]): Answer[] {
  return [phones(overview, systems, open), hosts(overview), backups(overview), alerts(overview)];
}
