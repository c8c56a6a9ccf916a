/** Alerts as rows of a list: their words in the reader's language, and the page that mends them. Pure. */

import { words } from '../../words';
import type { Worded } from '../../words/en/alerts';
import { isAddress } from '../../lib/address';
import type { Alert } from '../../lib/dto';
import { escapeInvisible, visible } from '../../lib/text';
import { jobPage } from '../compute/job-page';

export interface Link {
  text: string;
  href: string;
}

/** Alerts of one kind and severity that are silenced alike. */
export interface Row {
  key: string;
  alerts: [Alert, ...Alert[]];
  what: string;
  advice: string;
  /** False for a kind that this console does not know: the headline is then the host's text. */
  isWorded: boolean;
  link: Link | null;
}

type Place = [text: keyof typeof words.alerts.see, href: string];

const MAX_NAMES = 3;
/** Kinds whose alerts each lead to a page of their own. */
const ALONE =
  /^(?:host-inactive|failover-held|drain-stuck|pool-.*|site-.*|run-failed|slow-link|job-empty|cycle-too-short)$/;
const COUNTRIES = '/settings/firewall?part=countries';
const PLACES: Record<string, Place> = {
  countries: ['countries', COUNTRIES],
  'countries-on-trial': ['settings', COUNTRIES],
  'task-failing': ['tasks', '/cluster'],
  'watch-only': ['settings', '/settings/firewall'],
  ports: ['settings', '/settings/firewall'],
  'messages-failed': ['outbox', '/settings/notifications?part=outbox'],
  'repository-failing': ['datasets', '/backups'],
  license: ['license', '/hosts'],
};
/** The tab of a server that mends a kind, unless it is the first. */
const TABS: Record<string, 'recovery' | 'limits'> = {
  'no-copy': 'recovery',
  'late-copy': 'recovery',
  'check-failed': 'recovery',
  'packets-filtered': 'limits',
  'filter-observed': 'limits',
};

const wordsOf = (kind: string): Worded | undefined => new Map(Object.entries(words.alerts.kinds)).get(kind);

/** In the host's order, with the silenced ones last. */
export function rowsOf(alerts: readonly Alert[]): Row[] {
  const groups = new Map<string, Row['alerts']>();
  for (const alert of alerts) {
    const { id, kind, severity, subject, silenced_until: until } = alert;
    // Alerts that were silenced together differ by milliseconds.
    const key =
      ALONE.test(kind) || wordsOf(kind) === undefined
        ? `alone ${id}`
        : `${kind} ${severity} ${subject.type} ${until?.slice(0, 16)}`;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [alert]);
    else group.push(alert);
  }
  const rows = [...groups].map(([key, group]): Row => ({
    key,
    alerts: group,
    ...told(group),
    link: linkOf(group),
  }));
  return rows.toSorted(
    (a, b) => Number(a.alerts[0].silenced_until !== null) - Number(b.alerts[0].silenced_until !== null),
  );
}

export function told(alerts: Row['alerts']): Pick<Row, 'what' | 'advice' | 'isWorded'> {
  const worded = wordsOf(alerts[0].kind);
  if (worded === undefined) return { what: escapeInvisible(alerts[0].text), advice: '', isWorded: false };
  const names = [...new Set(alerts.map(nameOf))];
  const shown =
    names.length > MAX_NAMES
      ? [...names.slice(0, MAX_NAMES), words.alerts.more(names.length - MAX_NAMES)]
      : names;
  return {
    what: worded[0](new Intl.ListFormat(words.locale).format(shown), names.length),
    advice: worded[1],
    isWorded: true,
  };
}

export function nameOf({ subject, host }: Alert): string {
  return visible(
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

/** Whether an alert is about the servers of a host that is down. */
export const isAboutLostServers = ({ kind, servers }: Pick<Alert, 'kind' | 'servers'>): boolean =>
  (kind === 'host-inactive' || kind === 'failover-held') && servers.length > 0;

function placeOf({ kind, subject, host, servers }: Alert, isOne: boolean): Place | null {
  const id = encodeURIComponent(subject.id);
  if (Object.hasOwn(PLACES, kind)) return PLACES[kind] ?? null;
  switch (subject.type) {
    case 'host':
      if (kind === 'engines-down') return ['pools', isOne ? `/storage?host=${id}` : '/storage'];
      if (kind === 'drain-stuck') return ['drain', `/hosts?open=${id}`];
      if (isAboutLostServers({ kind, servers })) return ['itsServers', `/vps?host=${id}`];
      return [
        kind === 'unprotected' || kind === 'untested' ? 'test' : 'hosts',
        isOne ? `/hosts?open=${id}` : '/hosts',
      ];
    case 'server': {
      if (!isOne) return ['servers', `/vps?alert=${encodeURIComponent(kind)}`];
      const tab = Object.hasOwn(TABS, kind) ? TABS[kind] : undefined;
      return tab === undefined ? ['server', `/vps/${id}`] : [tab, `/vps/${id}?part=${tab}`];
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
