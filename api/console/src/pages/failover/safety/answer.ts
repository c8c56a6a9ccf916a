/** The answer to "would we survive?" in the reader's language, and what closes each gap. Pure. */

import { words } from '../../../words';
import { duration } from '../../../lib/countdown';
import { escapeInvisible, safeText } from '../../../lib/text';
import type { Gap, HostReadiness, Readiness, Survival } from '../../compute/dto';
import { SAFE, type Choice } from './settings';

export type Remedy =
  /** A change of the defaults, or of each server's own settings. */
  | { kind: 'defaults' | 'settings'; text: string; change: Partial<Choice> }
  | { kind: 'replicate' | 'backup' | 'balance' | 'test-mail'; text: string }
  | { kind: 'resume'; text: string; job: string }
  | { kind: 'link'; text: string; href: string };

const MAX_ADDRESSES = 3;

export const serverPage = (name: string, part = 'recovery'): string =>
  `/servers/${encodeURIComponent(name)}?part=${part}`;

export const hasServers = ({ hosts }: Pick<Readiness, 'hosts'>): boolean =>
  hosts.some(({ servers }) => servers.length > 0);

/** The hosts whose death would hurt most come first. */
export function worstFirst(hosts: readonly HostReadiness[]): HostReadiness[] {
  return hosts.toSorted(
    (a, b) => b.no_copy.length - a.no_copy.length || b.need_a_person.length - a.need_a_person.length,
  );
}

/** How many servers another host could start from a replica, and how many lack one. */
export function replicaCounts({ hosts }: Pick<Readiness, 'hosts'>): { copied: number; lacking: number } {
  const servers = hosts.flatMap((host) => host.servers);
  const unreplicated = servers.filter(({ fate }) => fate === 'no_copy');
  // A server that is permanently excluded has no gap.
  return {
    copied: servers.length - unreplicated.length,
    lacking: unreplicated.filter(({ gap }) => gap !== null).length,
  };
}

/** A kind that this console does not know has the host's words. */
export function describeGap({ kind, servers, reason, command }: Gap): { headline: string; advice: string } {
  if (!Object.hasOwn(words.safety.gaps, kind))
    return { headline: escapeInvisible(reason), advice: escapeInvisible(command) };
  const [headline, advice] = words.safety.gaps[kind];
  return { headline: headline(servers.length), advice };
}

/** The settings that a command of the host names, and whether they are the defaults. */
function changeIn(command: string): Remedy | null {
  const texts = words.safety.switchOn;
  const options = [...command.matchAll(/ --(copy-every|failover|backup) (\S+)/g)];
  if (options.length === 0) return null;
  const change: Partial<Choice> = Object.fromEntries(
    options.map(([, name = '', value]) => [name.replace('-', '_'), value]),
  );
  const text = change.backup
    ? texts.backup(safeText(change.backup))
    : change.copy_every
      ? texts.copies
      : texts.failover;
  return { kind: command.startsWith('palisade readiness defaults ') ? 'defaults' : 'settings', text, change };
}

/** Where a kind has several remedies, the host's command says which one fits. */
export function remedyOf({ kind, servers, command }: Gap): Remedy | null {
  const texts = words.safety;
  const link = (text: keyof typeof texts.see, href: string): Remedy => ({
    kind: 'link',
    text: texts.see[text],
    href,
  });
  const [only, second] = servers;
  const job = /^palisade (?:replication|backup job) resume (\S+)$/.exec(command)?.[1];
  if (job !== undefined) return { kind: 'resume', text: texts.resume(safeText(job)), job };
  switch (kind) {
    case 'no_other_host':
      return command.startsWith('palisade storage ') ? link('pools', '/storage') : link('hosts', '/hosts');
    case 'pool_not_shared':
      return link('pools', '/storage');
    case 'too_few_hosts':
      return link('hosts', '/hosts');
    case 'no_majority':
    case 'no_lease':
      return link('health', '/cluster');
    case 'not_copied':
    case 'manual':
      return changeIn(command);
    case 'not_backed_up':
    case 'backup_inside':
      return changeIn(command) ?? link('datasets', '/backups');
    case 'no_copy':
    case 'old_copy':
      return { kind: 'replicate', text: texts.replicateNow };
    case 'not_proven':
      return { kind: 'defaults', text: texts.switchOn.proofs, change: { prove_every: SAFE.prove_every } };
    case 'proof_late':
    case 'proof_failed':
      return link('backups', '/backups');
    case 'no_fresh_backup':
      return { kind: 'backup', text: texts.backUpNow };
    case 'no_room':
    case 'misplaced':
      return command.startsWith('palisade cluster token ')
        ? link('hosts', '/hosts')
        : { kind: 'balance', text: texts.balance };
    case 'standby_unreached':
    case 'address_stays':
      return link('networks', '/networks');
    case 'hook_limit':
    case 'standby_unfit':
      return link('servers', '/servers');
    case 'forward_at_host':
      return only !== undefined && second === undefined
        ? link('forwards', serverPage(only, 'network'))
        : link('servers', '/servers');
    case 'held':
      return only !== undefined && second === undefined
        ? link('tasks', serverPage(only, 'tasks'))
        : link('servers', '/servers');
    case 'no_mail_server':
      return link('mail', '/settings/notifications');
    case 'no_recipient':
      return link('recipients', '/settings/notifications?part=reports');
    case 'webhook_unproven':
      return link('mail', '/settings/notifications?part=webhook');
    case 'mail_unproven':
      return { kind: 'test-mail', text: texts.testMail };
    default:
      return null;
  }
}

export function backupsInWords(backups: Readiness['backups']): string {
  const texts = words.safety;
  const counts = (['fresh', 'late', 'no_backup', 'outside'] as const)
    .filter((state) => backups[state].length > 0 || (state === 'outside' && backups.fresh.length > 0))
    .map((state) => texts.backupCounts[state](backups[state].length));
  const proven = backups.proofs.filter(({ proven_at: at }) => at !== null);
  if (backups.proofs.length > 0) counts.push(texts.backupCounts.proven(proven.length));
  return counts.join(', ') || texts.noneToBackUp;
}

export function alertsInWords(alerts: Readiness['alerts'], gaps: readonly Pick<Gap, 'kind'>[]): string {
  const texts = words.safety;
  if (!alerts.ok)
    return gaps.some(({ kind }) => kind.endsWith('_unproven')) ? texts.alertsUnproven : texts.alertsLost;
  // Beside a webhook, the mail server may be missing or unproven.
  const mailed = alerts.has_mail_server && alerts.mail_accepted_at !== null ? alerts.addresses : [];
  const places = [
    ...(alerts.webhook_accepted_at === null ? [] : [texts.webhook]),
    ...mailed.slice(0, MAX_ADDRESSES).map(safeText),
  ];
  const rest = mailed.length > MAX_ADDRESSES ? ` ${texts.more(mailed.length - MAX_ADDRESSES)}` : '';
  return places.length === 0 ? texts.alertsArrive : texts.alertsGoTo(places.join(', ') + rest);
}

/** What would become of a server if `host` died. */
export function fateInWords({ fate, to, loss_seconds: loss }: Survival, host: string): string {
  const texts: typeof words.safety.fates = {
    ...words.safety.fates,
    ...(loss === 0 && words.safety.sharedFates),
  };
  return texts[fate](safeText(host), safeText(to?.name ?? ''), duration((loss ?? 0) * 1000));
}
