/** The host's four answers in words, with the counts behind them. Pure. */

import type { components } from '$openapi';
import { words } from '../../words';
import { duration } from '../../lib/countdown';
import type { Alert, Service } from '../../lib/dto';
import { visible } from '../../lib/text';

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

/** `nothing`: what to say if there is nothing to judge. */
function verdictOf(answer: Overview['answers']['phones'], nothing: string): Answer['verdict'] {
  const say = words.overview;
  const verdicts: Record<typeof answer, Answer['verdict']> = {
    yes: ['good', say.yes],
    no: ['bad', say.no],
    not_all: ['warn', say.notAll],
    not_yet: ['warn', say.notYet],
    unknown: ['plain', say.unknown],
    nothing: ['plain', nothing],
  };
  return verdicts[answer];
}

function phones(
  { answers, health, customers_down: customers }: Overview,
  systems: readonly Service[],
  open: readonly Alert[],
): Answer {
  const say = words.overview;
  const on = health.servers - health.stopped;
  const checked = systems.filter(({ state }) => state !== 'unknown').length;
  const working = systems.filter(({ state }) => state === 'answering').length;
  const broken = health.down + health.failing;
  const unchecked = on - health.answering - broken + systems.length - checked;
  const unknown = health.unknown + systems.filter(({ phones }) => phones === null).length;
  const registered = health.phones + sum(systems.map((one) => one.phones ?? one.at_least_phones));
  const calls = health.calls + sum(systems.map((one) => one.calls));
  const cutOff = new Set(open.filter(({ kind }) => CUT_OFF.test(kind)).map(({ subject }) => subject.id));
  const troubles = [
    ...counted(health.down, say.down, '/servers?only=down'),
    ...counted(customers, say.customersDown, '/customers?only=trouble'),
    ...counted(health.failing, say.failing, '/servers?only=trouble'),
    ...when(working < checked, say.systems(working, checked), SYSTEMS),
    ...counted(cutOff.size, say.cutOff, '/alerts'),
    ...counted(health.bad_calls, say.badCalls, '/calls?show=bad'),
  ];
  const isEmpty = on + systems.length === 0;
  const [tone, text] = verdictOf(answers.phones, health.servers === 0 ? say.noServer : say.noneRuns);
  const next = (): Answer['next'] => {
    if (broken + health.bad_calls > 0) return [say.seeTrouble, '/servers?only=trouble'];
    return working < checked || (on === 0 && !isEmpty)
      ? [say.seeSystems, SYSTEMS]
      : [say.seeServers, '/servers'];
  };
  const facts = [
    ...when(isEmpty, say.noPhones),
    ...when(health.answering + broken > 0, say.answering(health.answering, health.answering + broken)),
    ...when(checked > 0 && working === checked, say.systems(working, checked)),
    ...counted(unchecked, say.unchecked),
    ...when(registered > 0 || (unknown === 0 && !isEmpty), say.phones(registered, calls, unknown > 0)),
    ...counted(health.failing_accounts, say.refused),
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
  const say = words.overview;
  const all = (fate: 'no_copy' | 'need_a_person' | 'fail_over') => sum(hosts.map((host) => host[fate]));
  const loss = Math.max(0, ...hosts.map((host) => host.loss_seconds ?? 0));
  const isEmpty = health.servers === 0;
  const troubles = [
    ...counted(all('no_copy'), say.noReplica, '/servers?only=no_copy'),
    ...counted(all('need_a_person'), say.needPerson, '/recovery'),
    ...when(!isEmpty && hosts.some((host) => !host.keeps_majority), say.noMajority, '/cluster'),
  ];
  return {
    question: 'hosts',
    verdict: verdictOf(answers.hosts, say.noServer),
    troubles,
    facts: [...counted(all('fail_over'), say.failOver), ...when(loss > 0, say.loss(duration(loss * 1000)))],
    next: [survives || isEmpty ? say.seeFailover : say.seeGaps, '/recovery'],
  };
}

function backups({ answers, backups, health, gaps }: Overview): Answer {
  const say = words.overview;
  const troubles = [
    ...counted(backups.no_backup, say.noBackup, '/servers?only=no_backup'),
    ...counted(backups.late, say.late, '/servers?sort=-backup'),
    ...counted(gaps.find(({ kind }) => kind === 'proof_failed')?.servers ?? 0, say.proofFailed, '/recovery'),
  ];
  return {
    question: 'backups',
    verdict: verdictOf(answers.backups, health.servers === 0 ? say.noServer : say.noneNeeded),
    troubles,
    facts:
      backups.fresh === 0
        ? []
        : [[say.fresh(backups.fresh)], [say.outside(backups.outside)], [say.proven(backups.proven)]],
    next: backups.ok ? [say.seeBackups, '/backups'] : [say.seeGaps, '/recovery'],
  };
}

function alerts({ answers, alerts, gaps }: Overview): Answer {
  const say = words.overview;
  const [tone, text] = verdictOf(answers.alerts, '');
  const answer = (facts: Line[], ...next: Answer['next']): Answer => ({
    question: 'alerts',
    // One test settles this, so it is worth a look.
    verdict: [tone === 'plain' ? 'warn' : tone, text],
    troubles: counted(alerts.waiting, say.waiting, OUTBOX),
    facts,
    next,
  });
  const has = (gap: string) => gaps.some(({ kind }) => kind === gap);
  if (alerts.ok) {
    // Beside a webhook, the mail server may be missing or unproven.
    const [first, ...more] =
      alerts.has_mail_server && alerts.mail_accepted_at !== null ? alerts.addresses : [];
    const mail = when(first !== undefined, say.mailTo(visible(first ?? ''), more.length));
    return answer([...mail, ...when(alerts.webhook_accepted_at !== null, say.webhook)], say.seeMail, MAIL);
  }
  if (alerts.waiting > 0) return answer([], say.seeOutbox, OUTBOX);
  if (has('webhook_unproven'))
    return answer([[say.webhookUnproven]], say.testWebhook, `${MAIL}?part=webhook`);
  if (!alerts.has_mail_server) return answer([[say.noMailServer]], say.setMail, MAIL);
  return has('mail_unproven')
    ? answer([[say.unproven]], say.testMail, MAIL)
    : answer([[say.noRecipient]], say.setRecipients, `${MAIL}?part=reports`);
}

export const isTrouble = ({ verdict: [tone] }: Answer): boolean => tone === 'bad' || tone === 'warn';

/** Each answer keeps its place. `systems`: the service of the external ones. */
export function answersOf(overview: Overview, systems: readonly Service[], open: readonly Alert[]): Answer[] {
  return [phones(overview, systems, open), hosts(overview), backups(overview), alerts(overview)];
}
