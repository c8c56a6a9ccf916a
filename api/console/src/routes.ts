/** The pages and the navigation. A page is loaded when it is first opened. */

import type { Component } from 'svelte';
import Archive from '@lucide/svelte/icons/archive';
import Award from '@lucide/svelte/icons/award';
import Box from '@lucide/svelte/icons/box';
import Copy from '@lucide/svelte/icons/copy';
import Database from '@lucide/svelte/icons/database';
import Gauge from '@lucide/svelte/icons/gauge';
import Grid from '@lucide/svelte/icons/grid-2x2';
import History from '@lucide/svelte/icons/history';
import KeyRound from '@lucide/svelte/icons/key-round';
import LayoutDashboard from '@lucide/svelte/icons/layout-dashboard';
import Mail from '@lucide/svelte/icons/mail';
import PhoneCall from '@lucide/svelte/icons/phone';
import ScrollText from '@lucide/svelte/icons/scroll-text';
import Server from '@lucide/svelte/icons/server';
import ShieldBan from '@lucide/svelte/icons/shield-ban';
import SlidersHorizontal from '@lucide/svelte/icons/sliders-horizontal';
import Terminal from '@lucide/svelte/icons/terminal';
import UserRound from '@lucide/svelte/icons/user-round';
import type { Privilege } from './lib/dto';
import { isProvider, may, mayInOwn, ownPartitions, sessions } from './state/session.svelte';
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
  /** Absent: every user may open it. */
  needs?: Privilege;
}

export interface Place extends Page {
  path: string;
  name: string;
  /** Key after `g` that opens it. */
  key: string;
}

/** An entry of the navigation. It opens its first page; several pages are its tabs. */
export interface Entry {
  name: string;
  Icon: typeof Box;
  places: readonly Place[];
}

interface Group {
  name: string;
  entries: readonly Entry[];
}

const PLACES: readonly Place[] = [
  {
    path: '/',
    name: words.dashboard.title,
    load: () => import('./pages/Dashboard.svelte'),
    key: 'd',
    needs: 'sip.read',
  },
  {
    path: '/attacks',
    name: words.titles.attacks,
    load: withWords(['attack-log'], () => import('./pages/attacks/Attacks.svelte')),
    key: 'l',
    needs: 'sip.read',
  },
  {
    path: '/blocks',
    name: words.blocks.title,
    load: withWords(['lists'], () => import('./pages/Blocks.svelte')),
    key: 'b',
    needs: 'sip.read',
  },
  {
    path: '/deny',
    name: words.titles.deny,
    load: withWords(['lists'], () => import('./pages/lists/Denylist.svelte')),
    key: 'n',
    needs: 'sip.read',
  },
  {
    path: '/allow',
    name: words.titles.allow,
    load: withWords(['lists'], () => import('./pages/lists/Allowlist.svelte')),
    key: 'a',
    needs: 'sip.read',
  },
  {
    path: '/partners',
    name: words.titles.partners,
    load: withWords(['partners'], () => import('./pages/partners/Partners.svelte')),
    key: 'z',
    needs: 'sip.read',
  },
  {
    path: '/vps',
    name: words.titles.servers,
    load: withWords(['compute', 'vps'], () => import('./pages/vps/Servers.svelte')),
    key: 'v',
    needs: 'vps.read',
  },
  {
    path: '/backups',
    name: words.titles.backups,
    load: withWords(['compute', 'jobs', 'backups'], () => import('./pages/backups/Backups.svelte')),
    key: 'y',
    needs: 'vps.read',
  },
  {
    path: '/storage',
    name: words.titles.storage,
    load: withWords(['compute', 'readiness', 'storage'], () => import('./pages/storage/Storage.svelte')),
    key: 'w',
    needs: 'vps.read',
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
    load: withWords(['compute', 'jobs'], () => import('./pages/replication/Replication.svelte')),
    key: 'j',
    needs: 'host.read',
  },
  {
    path: '/hosts',
    name: words.titles.hosts,
    load: withWords(['hosts'], () => import('./pages/hosts/Hosts.svelte')),
    key: 'h',
    needs: 'host.read',
  },
  {
    path: '/cluster',
    name: words.titles.health,
    load: withWords(['health'], () => import('./pages/health/Health.svelte')),
    key: 'c',
    needs: 'host.read',
  },
  {
    path: '/events',
    name: words.titles.events,
    load: withWords(['events'], () => import('./pages/events/Events.svelte')),
    key: 'e',
    needs: 'log.read',
  },
  {
    path: '/settings/firewall',
    name: words.titles.firewall,
    load: withWords(['firewall'], () => import('./pages/firewall/Firewall.svelte')),
    key: 's',
    needs: 'sip.read',
  },
  {
    path: '/settings/endpoints',
    name: words.titles.endpoints,
    load: withWords(['endpoints', 'service'], () => import('./pages/endpoints/Endpoints.svelte')),
    key: 't',
    needs: 'sip.read',
  },
  {
    path: '/calls',
    name: words.titles.calls,
    load: withWords(['calls'], () => import('./pages/calls/Calls.svelte')),
    key: 'q',
    needs: 'calls.read',
  },
  {
    path: '/settings/calls',
    name: words.titles.callRetention,
    load: withWords(['calls', 'compute'], () => import('./pages/calls/Retention.svelte')),
    key: 'g',
    needs: 'host.read',
  },
  {
    path: '/settings/feeds',
    name: words.titles.feeds,
    load: withWords(['feeds'], () => import('./pages/feeds/Feeds.svelte')),
    key: 'f',
    needs: 'sip.read',
  },
  {
    path: '/settings/notifications',
    name: words.titles.notifications,
    load: withWords(['notifications'], () => import('./pages/notifications/Notifications.svelte')),
    key: 'm',
    needs: 'sip.read',
  },
  {
    path: '/users',
    name: words.titles.users,
    load: withWords(['access', 'users'], () => import('./pages/users/Users.svelte')),
    key: 'u',
    needs: 'user.read',
  },
  {
    path: '/roles',
    name: words.titles.roles,
    load: withWords(['access', 'roles'], () => import('./pages/roles/Roles.svelte')),
    key: 'r',
  },
  {
    path: '/partitions',
    name: words.titles.customers,
    load: withWords(
      ['access', 'compute', 'limits', 'partitions'],
      () => import('./pages/partitions/Partitions.svelte'),
    ),
    key: 'p',
  },
  {
    path: '/account/tokens',
    name: words.titles.tokens,
    load: withWords(['access', 'tokens'], () => import('./pages/tokens/Tokens.svelte')),
    key: 'k',
  },
  {
    path: '/settings/sessions',
    name: words.titles.sessions,
    load: withWords(['sessions'], () => import('./pages/Sessions.svelte')),
    key: 'i',
  },
  {
    path: '/audit',
    name: words.titles.audit,
    load: withWords(['access', 'audit'], () => import('./pages/audit/Audit.svelte')),
    key: 'o',
    needs: 'audit.read',
  },
];

const PROTECTION: Place = {
  path: '/protection',
  name: words.titles.protection,
  load: withWords(['compute', 'own-protection'], () => import('./pages/protection/Protection.svelte')),
  key: 'b',
};

const at = (...paths: string[]): Place[] =>
  paths.flatMap((path) => PLACES.filter((place) => place.path === path));
const entry = (Icon: Entry['Icon'], places: Place[], name = ''): Entry => ({ name, Icon, places });

/** Fourteen entries and three headings fit the screen of a laptop. Another page becomes a tab of an entry. */
const GROUPS: readonly Group[] = [
  {
    name: words.nav.protect,
    entries: [
      entry(LayoutDashboard, at('/')),
      entry(ScrollText, at('/attacks')),
      entry(ShieldBan, at('/blocks', '/deny', '/allow', '/partners', '/settings/feeds'), words.nav.lists),
      entry(PhoneCall, at('/settings/endpoints', '/calls', '/settings/calls'), words.titles.endpoints),
      entry(SlidersHorizontal, at('/settings/firewall')),
    ],
  },
  {
    name: words.nav.compute,
    entries: [
      entry(Box, at('/vps')),
      entry(Grid, at('/partitions')),
      entry(Archive, at('/backups')),
      entry(Copy, at('/replication', '/sites'), words.nav.geo),
      entry(Database, at('/storage')),
    ],
  },
  {
    name: words.nav.cluster,
    entries: [
      entry(Server, at('/hosts', '/cluster'), words.titles.hosts),
      entry(History, at('/events', '/audit'), words.nav.logs),
      entry(Mail, at('/settings/notifications')),
      entry(UserRound, at('/users', '/roles', '/account/tokens', '/settings/sessions'), words.nav.access),
    ],
  },
];

/** A customer's navigation has only what a customer can use, the servers first. */
function groupsOfCustomer(): Group[] {
  const [only, ...further] = ownPartitions();
  const usage = at('/partitions').map((place): Place => ({
    ...place,
    path: further.length === 0 ? `/partitions/${only}` : place.path,
    name: words.titles.usage,
    needs: 'vps.read',
  }));
  return [
    {
      name: words.titles.endpoints,
      entries: [
        entry(Box, at('/vps')),
        entry(PhoneCall, at('/calls')),
        entry(ShieldBan, mayInOwn('sip.read') ? [PROTECTION] : []),
        entry(Archive, at('/backups')),
      ],
    },
    {
      name: words.nav.account,
      entries: [
        entry(UserRound, at('/users')),
        entry(Award, may('role.edit') ? at('/roles') : []),
        entry(Gauge, usage),
        entry(Terminal, at('/account/tokens')),
        entry(KeyRound, at('/settings/sessions')),
        entry(History, at('/audit')),
      ],
    },
  ];
}

/** Pages that other pages lead to. */
const OTHERS: readonly (Page & { path: RegExp })[] = [
  {
    path: /^\/ip\/[^/]+$/,
    load: withWords(['ip', 'attack-log', 'partners'], () => import('./pages/ip/Ip.svelte')),
    needs: 'sip.read',
  },
  {
    path: /^\/vps\/[^/]+$/,
    load: withWords(['compute', 'vps'], () => import('./pages/vps/Server.svelte')),
    needs: 'vps.read',
  },
  {
    path: /^\/sites\/[^/]+$/,
    load: withWords(['compute', 'jobs', 'sites'], () => import('./pages/sites/Site.svelte')),
    needs: 'host.read',
  },
  {
    path: /^\/partitions\/[^/]+$/,
    load: withWords(
      ['access', 'compute', 'limits', 'partitions'],
      () => import('./pages/partitions/Customer.svelte'),
    ),
    needs: 'vps.read',
  },
  {
    path: /^\/setup$/,
    load: withWords(['setup', 'firewall'], () => import('./pages/setup/Setup.svelte')),
    needs: 'settings.edit',
  },
  {
    path: /^\/users\/[^/]+$/,
    load: withWords(['access', 'users', 'tokens'], () => import('./pages/users/User.svelte')),
    needs: 'user.read',
  },
  {
    path: /^\/account$/,
    load: withWords(['access', 'profile'], () => import('./pages/profile/Profile.svelte')),
  },
];

/** The pages that need no session. */
export const signInPage = withWords(['access', 'sign-in'], () => import('./pages/sign-in/SignIn.svelte'));
export const setPasswordPage = withWords(
  ['access', 'sign-in'],
  () => import('./pages/sign-in/SetPassword.svelte'),
);

/** The navigation, without the pages that the user may not open. An entry with one page has that page's name. */
export function groups(): Group[] {
  if (sessions.me?.must_set_up_second_factor) return [];
  const open = ({ name, Icon, places: all }: Entry): Entry[] => {
    const places = all.filter(({ needs }) => needs === undefined || may(needs));
    return places[0] === undefined
      ? []
      : [{ name: places.length === 1 ? places[0].name : name, Icon, places }];
  };
  return (isProvider() ? GROUPS : groupsOfCustomer())
    .map(({ name, entries }) => ({ name, entries: entries.flatMap(open) }))
    .filter(({ entries }) => entries.length > 0);
}

/** The path to show in place of `path`: not every user has a dashboard. */
export function destination(path: string): string {
  if (sessions.me?.must_set_up_second_factor) return '/account';
  // The daily summary links to the attack log.
  if (!isProvider() && mayInOwn('sip.read') && (path === '/attacks' || (path === '/' && !may('vps.read'))))
    return PROTECTION.path;
  if (path !== '/') return path;
  // Sites and Replication need only what Hosts needs, which is the better start.
  return (
    PLACES.find(
      ({ path, needs }) => needs !== undefined && may(needs) && path !== '/sites' && path !== '/replication',
    )?.path ?? '/account'
  );
}

/** The page of `path`; null if there is none. */
export function pageAt(path: string): Page | null {
  return (
    [...PLACES, PROTECTION].find((place) => place.path === path) ??
    OTHERS.find((other) => other.path.test(path)) ??
    null
  );
}
