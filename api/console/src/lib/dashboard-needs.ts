/** What needs the administrator's attention, with the way to mend it. Pure. */

import type { components } from '$openapi';
import { words } from '../words';
import { hostNotices, isHeard, type HostNotice } from './cluster';
import { instant } from './countdown';
import type { Host, Outbox, Protection } from './dto';
import { licenseWarnings, type Licensing } from './license';
import { sentence, visible } from './text';

export type Feed = components['schemas']['Feed'];
export type Task = components['schemas']['Task'];
type Queues = Pick<Outbox, 'mail' | 'webhook'>;

export interface Need {
  key: string;
  /** Bad: something is not protected. Warn: something will not be, or is not known. */
  tone: 'bad' | 'warn';
  what: string;
  why: string;
  /** The text of the link to the page that mends it. */
  todo: string;
  href: string;
}

const DAY_MS = 86_400_000;
/** Hosts test themselves once a day. */
const TEST_OLD_MS = 2 * DAY_MS;
/** Publishers build a new database each month. */
const COUNTRIES_OLD_MS = 60 * DAY_MS;
const MAX_NAMES = 3;

const list = new Intl.ListFormat(words.locale);
const texts = words.dashboard.needs;
const TO_OUTBOX = { todo: texts.seeOutbox, href: '/settings/notifications?part=outbox' };

function named(names: readonly string[]): string {
  const shown = names.slice(0, MAX_NAMES).map(visible);
  return list.format(names.length > MAX_NAMES ? [...shown, texts.more(names.length - MAX_NAMES)] : shown);
}

/** Most urgent first. `queues` is null for a user who may not see the outbox. */
export function needs(hosts: readonly Host[], feeds: readonly Feed[], tasks: readonly Task[], now: number, licensing: Licensing | null = null, queues: Queues | null = null): Need[] {
  const all = [...hostNotices(hosts).map(ofHost), ...hosts.flatMap(ofAlerts), ...ofTests(hosts, now), ...ofCountries(hosts, now), ...feeds.flatMap(ofFeed), ...ofTasks(hosts, tasks, queues), ...ofOutbox(queues)];
  all.push(...licenseWarnings(licensing).map((warning): Need => ({ ...warning, tone: 'warn', todo: words.license.see, href: '/hosts' })));
  return [...all.filter(({ tone }) => tone === 'bad'), ...all.filter(({ tone }) => tone === 'warn')];
}

function ofHost({ kind, hosts, reason }: HostNotice): Need {
  const names = named(hosts.map((host) => host.name));
  const key = `${kind} ${hosts[0]?.id}`;
  const { cluster } = words;
  if (kind === 'silent') {
    return { key, tone: 'bad', what: cluster.silent(names, hosts.length), why: cluster.silentMore, todo: texts.seeHosts, href: '/hosts' };
  }
  if (kind === 'failing') {
    const why = `${reason === null ? cluster.failingNoReason : sentence(reason)} ${cluster.failingMore}`;
    return { key, tone: 'bad', what: cluster.failingNow(names), why, todo: texts.seeHosts, href: '/hosts' };
  }
  const why = `${reason === null ? cluster.watchingNoReason : sentence(reason)} ${cluster.watchingMore}`;
  return { key, tone: 'warn', what: cluster.watching(names, hosts.length), why, todo: texts.seeHosts, href: '/hosts' };
}

function ofAlerts({ id, name, alerts }: Host): Need[] {
  return alerts.map(({ kind, detail }) => ({
    key: `alert ${id} ${kind}`,
    tone: kind === 'twin' || kind === 'secrets' ? 'bad' : 'warn',
    what: `${visible(name)}: ${texts.alerts[kind] ?? visible(kind)}`,
    why: detail.split('. ').map(sentence).join(' '),
    todo: texts.seeHosts,
    href: `/hosts?open=${id}`,
  }));
}

type Complaint = Exclude<Protection['outcome'], 'passed'> | 'old';

/** Telephone systems whose last test failed or is too old. A host that does not answer is a need of its own. */
function ofTests(hosts: readonly Host[], now: number): Need[] {
  const systems = new Map<Complaint, string[]>([['unprotected', []], ['silent-afterwards', []], ['unanswered', []], ['old', []]]);
  for (const test of hosts.filter(isHeard).flatMap((host) => host.protection)) {
    if (test.outcome !== 'passed') systems.get(test.outcome)?.push(test.system);
    else if (now - instant(test.tested_at) > TEST_OLD_MS) systems.get('old')?.push(test.system);
  }
  return [...systems]
    .filter(([, names]) => names.length > 0)
    .map(([complaint, names]) => ({
      key: `test ${complaint}`,
      tone: complaint === 'unprotected' ? 'bad' : 'warn',
      what: texts.tests[complaint].what(named(names), names.length),
      why: texts.tests[complaint].why,
      todo: texts.testAgain,
      href: '/hosts',
    }));
}

function ofCountries(hosts: readonly Host[], now: number): Need[] {
  const heard = hosts.filter((host) => isHeard(host) && host.geo !== null);
  const without = heard.filter(({ geo }) => geo?.digest === null);
  const behind = heard.filter(({ geo }) => geo?.digest !== null && geo?.problem !== '');
  const built = heard.map(({ geo }) => geo?.built_at ?? null).filter((at) => at !== null).map(instant);
  const age = built.length === 0 ? 0 : now - Math.min(...built);
  const need = (key: string, what: string, why: string): Need => ({ key, tone: 'warn', what, why, todo: texts.updateCountries, href: '/settings/firewall?part=countries' });
  const names = (some: readonly Host[]): string => named(some.map((host) => host.name));
  return [
    ...(without.length > 0 ? [need('no countries', texts.noCountries(names(without), without.length), texts.noCountriesMore)] : []),
    ...(behind.length > 0 ? [need('other countries', texts.otherCountries(names(behind), behind.length), sentence(behind[0]?.geo?.problem ?? ''))] : []),
    ...(age > COUNTRIES_OLD_MS ? [need('old countries', texts.oldCountries(Math.floor(age / DAY_MS)), texts.oldCountriesMore)] : []),
  ];
}

function ofFeed({ name, mode, file, failure }: Feed): Need[] {
  if (mode === 'off' || (failure === null && file?.holds !== false)) return [];
  const reason = failure === null ? '' : `${sentence(failure.reason)} `;
  const why = reason + (file?.holds === true ? texts.feedHolds : texts.feedOver);
  return [{ key: `feed ${name}`, tone: 'warn', what: texts.feed(visible(name)), why, todo: texts.seeFeeds, href: '/settings/feeds' }];
}

/** Failing background tasks, except those whose trouble the other needs name. */
function ofTasks(hosts: readonly Host[], tasks: readonly Task[], queues: Queues | null): Need[] {
  const told = new Set(['geoip', 'feed_downloads']);
  // A single host has no other one that could test it.
  if (hosts.length === 1) told.add('selftest');
  // The outbox explains a server that fails, but no other trouble of these tasks.
  const isStuck = (name: string) => (name === 'mail' || name === 'webhook') && Boolean(queues?.[name].error);
  return tasks.flatMap(({ name, problem }) =>
    problem === null || told.has(name)
      ? []
      : [{ key: `task ${name}`, tone: 'warn', what: texts.task(name), why: sentence(problem), ...(isStuck(name) ? TO_OUTBOX : { todo: texts.seeTasks, href: '/cluster' }) }],
  );
}

function ofOutbox(queues: Queues | null): Need[] {
  const failed = queues === null ? 0 : queues.mail.failed + queues.webhook.failed;
  return failed === 0 ? [] : [{ key: 'outbox', tone: 'warn', what: texts.unsent(failed), why: texts.unsentMore, ...TO_OUTBOX }];
}
