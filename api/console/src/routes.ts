/** The pages and the navigation. Most pages are loaded when they are first opened. */

import type { Component } from 'svelte';
import Archive from '@lucide/svelte/icons/archive';
import Box from '@lucide/svelte/icons/box';
import Grid from '@lucide/svelte/icons/grid-2x2';
import History from '@lucide/svelte/icons/history';
import LayoutDashboard from '@lucide/svelte/icons/layout-dashboard';
import LifeBuoy from '@lucide/svelte/icons/life-buoy';
import PhoneCall from '@lucide/svelte/icons/phone';
import Server from '@lucide/svelte/icons/server';
import ShieldBan from '@lucide/svelte/icons/shield-ban';
import SlidersHorizontal from '@lucide/svelte/icons/sliders-horizontal';
import UserRound from '@lucide/svelte/icons/user-round';
import type { Privilege } from './lib/dto';
import { isProvider, may, mayInOwn, ownCustomers, sessions } from './state/session.svelte';
import { loadWords, words, type Part } from './words';

export type Load = () => Promise<{ default: Component }>;

/** A page comes with the texts that it uses. */
const withWords =
  (parts: readonly Part[], load: Load): Load =>
  async () => {
    await loadWords(parts);
    return load();
  };

interface Page {
  load: Load;
  /** If it is absent, every user may open the page. */
  needs?: Privilege;
}

export interface NavPage extends Page {
  path: string;
  name: string;
  /** Key after `g` that opens it. */
  key?: string;
}

/** An entry of the navigation. It opens its first page; several pages are its tabs. */
export interface Entry {
  name: string;
  Icon: typeof Box;
  pages: readonly NavPage[];
}

const PAGES: readonly NavPage[] = [
  {
    path: '/',
    name: words.titles.overview,
    load: withWords(['overview'], () => import('./pages/overview/Overview.svelte')),
    key: 'd',
    needs: 'sip.read',
  },
  {
    path: '/dashboard',
    name: words.dashboard.title,
    load: () => import('./pages/protection/dashboard/Dashboard.svelte'),
    needs: 'sip.read',
  },
  {
    path: '/attacks',
    name: words.titles.attacks,
    load: withWords(['attack-log'], () => import('./pages/protection/attacks/Attacks.svelte')),
    key: 'l',
    needs: 'sip.read',
  },
  {
    path: '/blocks',
    name: words.blocks.title,
    load: withWords(['lists'], () => import('./pages/protection/lists/Blocks.svelte')),
    key: 'b',
    needs: 'sip.read',
  },
  {
    path: '/deny',
    name: words.titles.deny,
    load: withWords(['lists'], () => import('./pages/protection/lists/Denylist.svelte')),
    key: 'n',
    needs: 'sip.read',
  },
  {
    path: '/allow',
    name: words.titles.allow,
    load: withWords(['lists'], () => import('./pages/protection/lists/Allowlist.svelte')),
    key: 'a',
    needs: 'sip.read',
  },
  {
    path: '/partners',
    name: words.titles.knownSources,
    load: withWords(['known-sources'], () => import('./pages/protection/known-sources/KnownSources.svelte')),
    key: 'z',
    needs: 'sip.read',
  },
  {
    path: '/servers',
    name: words.titles.servers,
    load: withWords(['compute', 'servers'], () => import('./pages/servers/Servers.svelte')),
    key: 'v',
    needs: 'vps.read',
  },
  {
    path: '/backups',
    name: words.titles.backups,
    load: withWords(['compute', 'jobs', 'backups'], () => import('./pages/copies/backups/Backups.svelte')),
    key: 'y',
    needs: 'vps.read',
  },
  {
    path: '/storage',
    name: words.titles.storage,
    load: withWords(
      ['compute', 'readiness', 'storage'],
      () => import('./pages/servers/storage/Storage.svelte'),
    ),
    key: 'w',
    needs: 'host.read',
  },
  {
    path: '/sites',
    name: words.titles.sites,
    load: withWords(['compute', 'jobs', 'sites'], () => import('./pages/sites/Sites.svelte')),
    key: 'x',
    needs: 'host.read',
  },
  {
    path: '/replication',
    name: words.titles.replication,
    load: withWords(['compute', 'jobs'], () => import('./pages/copies/replication/Replication.svelte')),
    key: 'j',
    needs: 'host.read',
  },
  {
    path: '/hosts',
    name: words.titles.hosts,
    load: withWords(['hosts'], () => import('./pages/cluster/hosts/Hosts.svelte')),
    key: 'h',
    needs: 'host.read',
  },
  {
    path: '/cluster',
    name: words.titles.health,
    load: withWords(['health'], () => import('./pages/cluster/health/Health.svelte')),
    key: 'c',
    needs: 'host.read',
  },
  {
    path: '/events',
    name: words.titles.events,
    load: withWords(['events'], () => import('./pages/cluster/events/Events.svelte')),
    key: 'e',
    needs: 'log.read',
  },
  {
    path: '/settings/firewall',
    name: words.titles.firewall,
    load: withWords(['firewall'], () => import('./pages/protection/firewall/Firewall.svelte')),
    key: 's',
    needs: 'sip.read',
  },
  {
    path: '/settings/endpoints',
    name: words.titles.endpoints,
    load: withWords(['endpoints', 'service'], () => import('./pages/protection/endpoints/Endpoints.svelte')),
    key: 't',
    needs: 'sip.read',
  },
  {
    path: '/calls',
    name: words.titles.calls,
    load: withWords(['calls'], () => import('./pages/servers/calls/Calls.svelte')),
    key: 'q',
    needs: 'calls.read',
  },
  {
    path: '/settings/calls',
    name: words.titles.callRetention,
    load: withWords(['calls', 'compute'], () => import('./pages/servers/calls/Retention.svelte')),
    key: 'g',
    needs: 'host.read',
  },
  {
    path: '/settings/feeds',
    name: words.titles.feeds,
    load: withWords(['feeds'], () => import('./pages/protection/feeds/Feeds.svelte')),
    key: 'f',
    needs: 'sip.read',
  },
  {
    path: '/settings/notifications',
    name: words.titles.notifications,
    load: withWords(['notifications'], () => import('./pages/mail/Notifications.svelte')),
    key: 'm',
    needs: 'sip.read',
  },
  {
    path: '/users',
    name: words.titles.users,
    load: withWords(['access', 'users'], () => import('./pages/access/users/Users.svelte')),
    key: 'u',
    needs: 'user.read',
  },
  {
    path: '/roles',
    name: words.titles.roles,
    load: withWords(['access', 'roles'], () => import('./pages/access/roles/Roles.svelte')),
    key: 'r',
  },
  {
    path: '/customers',
    name: words.titles.customers,
    load: withWords(
      ['access', 'compute', 'limits', 'customers'],
      () => import('./pages/customers/Customers.svelte'),
    ),
    key: 'p',
  },
  {
    path: '/account/tokens',
    name: words.titles.tokens,
    load: withWords(['access', 'tokens'], () => import('./pages/access/tokens/Tokens.svelte')),
    key: 'k',
  },
  {
    path: '/settings/sessions',
    name: words.titles.sessions,
    load: withWords(['sessions'], () => import('./pages/access/sessions/Sessions.svelte')),
    key: 'i',
  },
  {
    path: '/audit',
    name: words.titles.audit,
    load: withWords(['access', 'audit'], () => import('./pages/audit/Audit.svelte')),
    key: 'o',
    needs: 'audit.read',
  },
  {
    path: '/recovery',
    name: words.titles.failover,
    load: withWords(['compute', 'safety'], () => import('./pages/failover/safety/Failover.svelte')),
    needs: 'host.read',
  },
  {
    path: '/networks',
    name: words.titles.networks,
    load: withWords(['compute', 'readiness', 'storage'], () => import('./pages/networks/Networks.svelte')),
    needs: 'vps.read',
  },
  {
    path: '/certificates',
    name: words.titles.certificates,
    load: withWords(
      ['compute', 'certificates'],
      () => import('./pages/networks/certificates/Certificates.svelte'),
    ),
    needs: 'vps.read',
  },
  {
    path: '/images',
    name: words.titles.images,
    load: withWords(
      ['compute', 'readiness', 'storage'],
      () => import('./pages/servers/storage/Images.svelte'),
    ),
    needs: 'vps.read',
  },
  {
    path: '/alerts',
    name: words.titles.alerts,
    load: withWords(['alerts'], () => import('./pages/alerts/Alerts.svelte')),
  },
  {
    path: '/tasks',
    name: words.titles.tasks,
    load: withWords(['compute', 'tasks'], () => import('./pages/tasks/AllTasks.svelte')),
    needs: 'vps.read',
  },
  {
    path: '/settings/license',
    name: words.titles.license,
    load: withWords(['hosts'], () => import('./pages/cluster/hosts/LicensePage.svelte')),
    needs: 'host.read',
  },
];

const PROTECTION: NavPage = {
  path: '/protection',
  name: words.titles.protection,
  load: withWords(
    ['compute', 'own-protection'],
    () => import('./pages/customers/protection/Protection.svelte'),
  ),
  key: 'b',
};

const at = (...paths: string[]): NavPage[] =>
  paths.flatMap((path) => PAGES.filter((page) => page.path === path));
const entry = (Icon: Entry['Icon'], pages: NavPage[], name = ''): Entry => ({ name, Icon, pages });

/** The navigation has these eight entries. A new page becomes a tab of one of them. */
const ENTRIES: readonly Entry[] = [
  entry(LayoutDashboard, at('/')),
  entry(Box, at('/servers', '/calls', '/settings/endpoints'), words.titles.servers),
  entry(Grid, at('/customers')),
  entry(
    ShieldBan,
    at(
      '/dashboard',
      '/attacks',
      '/blocks',
      '/deny',
      '/allow',
      '/partners',
      '/settings/feeds',
      '/settings/firewall',
    ),
    words.nav.attacks,
  ),
  entry(LifeBuoy, at('/recovery', '/backups', '/replication', '/sites'), words.nav.recovery),
  entry(Server, at('/hosts', '/storage', '/networks', '/images', '/cluster'), words.titles.hosts),
  entry(History, at('/alerts', '/tasks', '/audit', '/events'), words.nav.activity),
  entry(
    SlidersHorizontal,
    at(
      '/users',
      '/roles',
      '/account/tokens',
      '/settings/sessions',
      '/settings/notifications',
      '/settings/calls',
      '/certificates',
      '/settings/license',
    ),
    words.nav.settings,
  ),
];

/** A customer's navigation has only what a customer can use, the servers first. */
function entriesOfCustomer(): Entry[] {
  const [only, ...further] = ownCustomers();
  const usage = at('/customers').map((page): NavPage => ({
    ...page,
    path: further.length === 0 ? `/customers/${only}` : page.path,
    name: words.titles.usage,
    needs: 'vps.read',
  }));
  const access = at(
    '/users',
    ...(may('role.edit') ? ['/roles'] : []),
    '/account/tokens',
    '/settings/sessions',
  );
  return [
    entry(Box, at('/servers')),
    entry(PhoneCall, at('/calls')),
    entry(ShieldBan, mayInOwn('sip.read') ? [PROTECTION] : []),
    entry(Archive, at('/backups')),
    entry(UserRound, [...usage, ...access, ...at('/certificates', '/audit')], words.nav.account),
  ];
}

/** Pages that other pages lead to. */
const OTHERS: readonly (Page & { path: RegExp })[] = [
  {
    path: /^\/ip\/[^/]+$/,
    load: withWords(['ip', 'attack-log', 'known-sources'], () => import('./pages/protection/ip/Ip.svelte')),
    needs: 'sip.read',
  },
  {
    path: /^\/servers\/[^/]+$/,
    load: withWords(['compute', 'servers'], () => import('./pages/servers/Server.svelte')),
    needs: 'vps.read',
  },
  {
    path: /^\/sites\/[^/]+$/,
    load: withWords(['compute', 'jobs', 'sites'], () => import('./pages/sites/Site.svelte')),
    needs: 'host.read',
  },
  {
    path: /^\/customers\/[^/]+$/,
    load: withWords(
      ['access', 'compute', 'limits', 'customers'],
      () => import('./pages/customers/Customer.svelte'),
    ),
    needs: 'vps.read',
  },
  {
    path: /^\/hosts\/[^/]+$/,
    load: withWords(['hosts'], () => import('./pages/cluster/hosts/Host.svelte')),
    needs: 'host.read',
  },
  {
    path: /^\/setup$/,
    load: withWords(['setup', 'firewall'], () => import('./pages/cluster/setup/Setup.svelte')),
    needs: 'settings.edit',
  },
  {
    path: /^\/users\/[^/]+$/,
    load: withWords(['access', 'users', 'tokens'], () => import('./pages/access/users/User.svelte')),
    needs: 'user.read',
  },
  {
    path: /^\/account$/,
    load: withWords(['access', 'profile'], () => import('./pages/access/profile/Profile.svelte')),
  },
];

/** The pages that need no session. */
export const signInPage = withWords(
  ['access', 'sign-in'],
  () => import('./pages/access/sign-in/SignIn.svelte'),
);
export const setPasswordPage = withWords(
  ['access', 'sign-in'],
  () => import('./pages/access/sign-in/SetPassword.svelte'),
);

const isOpen = ({ needs }: Page): boolean => needs === undefined || may(needs);

/**
 * The navigation, without the pages that the user may not open. An entry with one page has that
 * page's name.
 */
export function entries(): Entry[] {
  if (sessions.me?.must_set_up_second_factor) return [];
  const open = ({ name, Icon, pages: all }: Entry): Entry[] => {
    const pages = all.filter(isOpen);
    return pages[0] === undefined ? [] : [{ name: pages.length === 1 ? pages[0].name : name, Icon, pages }];
  };
  return (isProvider() ? ENTRIES : entriesOfCustomer()).flatMap(open);
}

/** The path to show in place of `path`: not every user has an overview. */
export function destination(path: string): string {
  if (sessions.me?.must_set_up_second_factor) return '/account';
  // The daily summary links to the attack log.
  if (!isProvider() && mayInOwn('sip.read') && (path === '/attacks' || (path === '/' && !may('vps.read'))))
    return PROTECTION.path;
  // Networks used to be a part of that page, and need fewer privileges than pools do.
  if (path === '/storage' && !may('host.read')) return '/networks';
  if (path !== '/') return path;
  return (
    at('/', '/servers', '/hosts', '/events', '/calls', '/users', '/audit').find(isOpen)?.path ?? '/account'
  );
}

/** The page of `path`; null if there is none. */
export function pageAt(path: string): Page | null {
  return (
    [...PAGES, PROTECTION].find((page) => page.path === path) ??
    OTHERS.find((other) => other.path.test(path)) ??
    null
  );
}

/** The pages of daily work, with any server and any customer. */
const DAILY = ['/', '/servers', '/servers/any', '/customers', '/customers/any'];

/** Loads those pages one after the other, so that their first click waits only for data. */
export async function loadDailyPages(): Promise<void> {
  for (const page of DAILY.map(pageAt)) {
    // A click loads the page again, and reports what fails.
    if (page !== null && (page.needs === undefined || may(page.needs)))
      await page.load().catch(() => undefined);
  }
}
