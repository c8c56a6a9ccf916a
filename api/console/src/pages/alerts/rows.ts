/**
 * Alerts as rows of a list: their words in the reader's language, and the page that mends them.
 * Pure.
 */

import { words } from '../../words';
import type { HeadlineAndAdvice } from '../../words/en/alerts/alerts';
import { isAddress } from '../../lib/address';
import type { Affected, Alert } from '../../lib/dto';
import { find } from '../../lib/find';
import { escapeInvisible, safeText } from '../../lib/text';
import { callsPage } from '../servers/calls/links';
import { jobPage } from '../compute/job-page';
import { affectedBy, hasFates, tally } from './affected';

export interface Link {
  text: string;
  href: string;
}

/** A row groups the alerts of one kind and severity that are silenced until the same time. */
export interface Row {
  key: string;
  alerts: [Alert, ...Alert[]];
  headline: string;
  advice: string;
  link: Link | null;
  /** The servers for the row's table. It is empty if the alerts themselves name each server. */
  affected: Affected[];
}

type Place = [text: keyof typeof words.alerts.see, href: string];

const MAX_NAMES = 3;
/** This many alerts of a row get a line of their own. The row's link leads to all. */
export const DETAILED = 3;
/** Kinds whose alerts each lead to a page of their own. */
const ALONE =
  /^(?:host-inactive|failover-held|drain-stuck|pool-.*|site-.*|run-failed|slow-link|job-empty|cycle-too-short)$/;
/** Kinds that the console's own texts describe completely, so the host's detail is left out. */
const COMPLETE =
  /^(?:host-(?:inactive|stalled)|engines-down|failover-held|pool-(?:gone|read-only)|server-(?:silent|paused)|job-empty|watch-only|no-leader)$/;
/** Kinds whose details and buttons are on the page Failover. */
const GAPS = /^(?:would-not-survive|alerts-reach-nobody|safety-off|backups-lacking|proof-late|misplaced)$/;
/** Kinds that take the servers of a host out of service. */
const LOSES_SERVERS = /^(?:host-(?:inactive|stalled)|failover-held|uplink-down)$/;
const COUNTRIES = '/settings/firewall?part=countries';
const PLACES: Record<string, Place> = {
  countries: ['countries', COUNTRIES],
  'countries-on-trial': ['settings', COUNTRIES],
  'task-failing': ['tasks', '/cluster'],
  'watch-only': ['settings', '/settings/firewall'],
  ports: ['settings', '/settings/firewall'],
  'messages-failed': ['outbox', '/settings/notifications?part=outbox'],
  'repository-failing': ['datasets', '/backups'],
  'route-missing': ['networks', '/networks'],
  'fence-unheard': ['networks', '/networks'],
  'network-split': ['networks', '/networks'],
  'tunnel-exposed': ['networks', '/networks'],
  'certificate-expired': ['certificates', '/certificates'],
  'certificate-failing': ['certificates', '/certificates'],
  'certificate-name-lost': ['certificates', '/certificates'],
  license: ['license', '/settings/license'],
  'alerts-reach-nobody': ['notifications', '/settings/notifications'],
};
/** For each kind, the tab of a server on which it is mended, unless that is the first tab. */
const TABS: Record<string, [text: Place[0], part: string]> = {
  'no-copy': ['recovery', 'recovery'],
  'late-copy': ['recovery', 'recovery'],
  'check-failed': ['recovery', 'recovery'],
  'test-call-failed': ['server', 'settings'],
  'forwards-lost': ['server', 'network'],
  'packets-filtered': ['filter', 'limits'],
  'filter-observed': ['filter', 'limits'],
  'processes-near-limit': ['limits', 'limits'],
  'out-of-memory': ['limits', 'limits'],
  'processes-at-limit': ['limits', 'limits'],
  'server-disk-nearly-full': ['storage', 'storage'],
  'server-disk-full': ['storage', 'storage'],
};

function wordsOf({ kind, subject }: Alert): HeadlineAndAdvice | undefined {
  if (kind === 'system-silent' && subject.type === 'server') return words.alerts.serverUnheard;
  return new Map(Object.entries(words.alerts.kinds)).get(kind);
}

/** Keeps the host's order, but puts silenced alerts last. */
export function rowsOf(alerts: readonly Alert[]): Row[] {
  const groups = new Map<string, Row['alerts']>();
  for (const alert of alerts) {
    const { id, kind, severity, subject, silenced_until: until } = alert;
    // Alerts that were silenced together differ by milliseconds.
    const key =
      ALONE.test(kind) || hasFates(alert) || wordsOf(alert) === undefined
        ? `alone ${id}`
        : `${kind} ${severity} ${subject.type} ${until?.slice(0, 16)}`;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [alert]);
    else group.push(alert);
  }
  const rows = [...groups].map(([key, group]): Row => ({
    key,
    alerts: group,
    ...describeAlerts(group),
    link: linkOf(group),
    affected:
      group[0].subject.type === 'server' && group.length <= DETAILED && !hasFates(group[0])
        ? []
        : affectedBy(group),
  }));
  return rows.toSorted(
    (a, b) => Number(a.alerts[0].silenced_until !== null) - Number(b.alerts[0].silenced_until !== null),
  );
}

/** A kind that this console does not know has the host's headline. */
export function describeAlerts(alerts: Row['alerts']): Pick<Row, 'headline' | 'advice'> {
  const texts = wordsOf(alerts[0]);
  if (texts === undefined) return { headline: escapeInvisible(alerts[0].headline), advice: '' };
  const names = [...new Set(alerts.map(nameOf))];
  const shown =
    names.length > MAX_NAMES
      ? [...names.slice(0, MAX_NAMES), words.alerts.more(names.length - MAX_NAMES)]
      : names;
  const headline = texts[0](new Intl.ListFormat(words.locale).format(shown), names.length);
  return {
    headline: `${headline} ${tally(affectedBy(alerts))}`.trimEnd(),
    advice: texts[1],
  };
}

/**
 * Returns what only the host's English text says, such as measurements, or null if it adds nothing.
 */
export function detailOf(alert: Alert): string | null {
  if (COMPLETE.test(alert.kind) || GAPS.test(alert.kind)) return null;
  if (!hasFates(alert)) return alert.text;
  // The text would repeat the table.
  return wordsOf(alert) === undefined ? null : alert.headline;
}

export const matching = (alerts: readonly Alert[], text: string): Alert[] =>
  find(alerts, text, (alert) => [
    describeAlerts([alert]).headline,
    alert.text,
    alert.partition,
    alert.host?.name,
    ...alert.affected.flatMap((item) => [item.server.name, item.partition, item.partition_display_name]),
  ]);

export function nameOf({ subject, host }: Alert): string {
  return safeText(
    subject.type === 'pool' && host !== null ? words.alerts.poolOf(subject.name, host.name) : subject.name,
  );
}

export function linkOf(alerts: Row['alerts']): Link | null {
  const [first] = alerts;
  const place = placeOf(
    first,
    alerts.every(({ subject }) => subject.id === first.subject.id),
  );
  return place === null ? null : { text: words.alerts.see[place[0]], href: place[1] };
}

/** Whether an alert is about the servers of a host that is down, or cannot serve them. */
const isAboutLostServers = ({ kind, servers }: Pick<Alert, 'kind' | 'servers'>): boolean =>
  LOSES_SERVERS.test(kind) && servers.length > 0;

/**
 * Splits the alerts for the overview: lost hosts go above its answers, and the rest below. Mere
 * notices are left out, and with `hasAnswers` also what the answers already say.
 */
export function forOverview(alerts: readonly Alert[], hasAnswers: boolean): { lost: Alert[]; rest: Alert[] } {
  const isLost = (alert: Alert) =>
    alert.silenced_until === null && (alert.kind === 'host-inactive' || isAboutLostServers(alert));
  return {
    lost: alerts.filter(isLost),
    rest: alerts.filter(
      (alert) => !isLost(alert) && alert.severity !== 'notice' && !(hasAnswers && GAPS.test(alert.kind)),
    ),
  };
}

/** Whether a takeover of the alert's host would bring a server back. */
export function isMendedByTakeover(alert: Alert): boolean {
  // A host without an uplink can still move its servers, which loses no write.
  if (alert.kind === 'uplink-down') return false;
  if (!hasFates(alert)) return isAboutLostServers(alert);
  return (
    alert.subject.type === 'host' &&
    alert.affected.some(
      ({ fate }) => fate === 'needs_person' || fate === 'failing_over' || fate === 'unknown',
    )
  );
}

function placeOf({ kind, subject, host, servers }: Alert, isOne: boolean): Place | null {
  const id = encodeURIComponent(subject.id);
  if (Object.hasOwn(PLACES, kind)) return PLACES[kind] ?? null;
  if (GAPS.test(kind)) return ['gaps', '/recovery'];
  if (kind.startsWith('audio-')) {
    const scope = subject.type === 'server' ? { vps: id } : { system: subject.id };
    return ['badCalls', callsPage(isOne && subject.type !== 'host' ? scope : {}, { show: 'bad' })];
  }
  switch (subject.type) {
    case 'host':
      if (kind === 'engines-down') return ['pools', isOne ? `/storage?host=${id}` : '/storage'];
      if (kind === 'drain-stuck') return ['drain', `/hosts/${id}`];
      if (isAboutLostServers({ kind, servers })) return ['itsServers', `/servers?host=${id}`];
      return [
        kind === 'unprotected' || kind === 'untested' ? 'test' : 'hosts',
        isOne ? `/hosts/${id}` : '/hosts',
      ];
    case 'server': {
      if (!isOne) return ['servers', `/servers?alert=${encodeURIComponent(kind)}`];
      const tab = Object.hasOwn(TABS, kind) ? TABS[kind] : undefined;
      return tab === undefined ? ['server', `/servers/${id}`] : [tab[0], `/servers/${id}?part=${tab[1]}`];
    }
    case 'system':
      return isOne && isAddress(subject.id)
        ? ['phones', `/ip/${subject.id}`]
        : ['systems', '/settings/endpoints'];
    case 'pool':
      return ['pool', host === null ? '/storage' : `/storage?host=${encodeURIComponent(host.id)}`];
    case 'job':
      return ['job', jobPage({ kind: subject.id.split('/')[0] ?? '', name: subject.name })];
    case 'feed':
      return ['feeds', '/settings/feeds'];
    case 'cluster':
      return kind.startsWith('site-')
        ? ['site', `/sites/${encodeURIComponent(subject.name)}`]
        : ['health', '/cluster'];
    default:
      return null;
  }
}
