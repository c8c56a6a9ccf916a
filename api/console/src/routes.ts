/** The pages, in the order of the navigation. Each is loaded when it is first opened. */

import type { Component } from 'svelte';
import Activity from '@lucide/svelte/icons/activity';
import Archive from '@lucide/svelte/icons/archive';
import Award from '@lucide/svelte/icons/award';
import Book from '@lucide/svelte/icons/book';
import Box from '@lucide/svelte/icons/box';
import Copy from '@lucide/svelte/icons/copy';
import Database from '@lucide/svelte/icons/database';
import Gauge from '@lucide/svelte/icons/gauge';
import Grid from '@lucide/svelte/icons/grid-2x2';
import Handshake from '@lucide/svelte/icons/handshake';
import History from '@lucide/svelte/icons/history';
import KeyRound from '@lucide/svelte/icons/key-round';
import LayoutDashboard from '@lucide/svelte/icons/layout-dashboard';
import ListChecks from '@lucide/svelte/icons/list-checks';
import Mail from '@lucide/svelte/icons/mail';
import MapPin from '@lucide/svelte/icons/map-pin';
import PhoneCall from '@lucide/svelte/icons/phone';
import Rss from '@lucide/svelte/icons/rss';
import ScrollText from '@lucide/svelte/icons/scroll-text';
import Server from '@lucide/svelte/icons/server';
import ShieldBan from '@lucide/svelte/icons/shield-ban';
import SlidersHorizontal from '@lucide/svelte/icons/sliders-horizontal';
import Terminal from '@lucide/svelte/icons/terminal';
import Timer from '@lucide/svelte/icons/timer';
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
  Icon: typeof Timer;
  /** Key after `g` that opens it. */
  key: string;
}

const GROUPS: readonly { name: string; places: readonly Place[] }[] = [
  {
    name: words.nav.protect,
    places: [
      { path: '/', name: words.dashboard.title, Icon: LayoutDashboard, load: () => import('./pages/Dashboard.svelte'), key: 'd', needs: 'sip.read' },
      { path: '/attacks', name: words.titles.attacks, Icon: ScrollText, load: withWords(['attack-log'], () => import('./pages/attacks/Attacks.svelte')), key: 'l', needs: 'sip.read' },
      { path: '/blocks', name: words.blocks.title, Icon: Timer, load: withWords(['lists'], () => import('./pages/Blocks.svelte')), key: 'b', needs: 'sip.read' },
      { path: '/deny', name: words.titles.deny, Icon: ShieldBan, load: withWords(['lists'], () => import('./pages/lists/Denylist.svelte')), key: 'n', needs: 'sip.read' },
      { path: '/allow', name: words.titles.allow, Icon: ListChecks, load: withWords(['lists'], () => import('./pages/lists/Allowlist.svelte')), key: 'a', needs: 'sip.read' },
      { path: '/partners', name: words.titles.partners, Icon: Handshake, load: withWords(['partners'], () => import('./pages/partners/Partners.svelte')), key: 'z', needs: 'sip.read' },
    ],
  },
  {
    name: words.nav.compute,
    places: [
      { path: '/vps', name: words.titles.servers, Icon: Box, load: withWords(['compute', 'vps'], () => import('./pages/vps/Servers.svelte')), key: 'v', needs: 'vps.read' },
      { path: '/backups', name: words.titles.backups, Icon: Archive, load: withWords(['compute', 'jobs', 'backups'], () => import('./pages/backups/Backups.svelte')), key: 'y', needs: 'vps.read' },
      { path: '/storage', name: words.titles.storage, Icon: Database, load: withWords(['compute', 'storage'], () => import('./pages/storage/Storage.svelte')), key: 'w', needs: 'vps.read' },
    ],
  },
  {
    name: words.nav.geo,
    places: [
      { path: '/sites', name: words.titles.sites, Icon: MapPin, load: withWords(['compute', 'jobs', 'sites'], () => import('./pages/sites/Sites.svelte')), key: 'x', needs: 'host.read' },
      { path: '/replication', name: words.titles.replication, Icon: Copy, load: withWords(['compute', 'jobs'], () => import('./pages/replication/Replication.svelte')), key: 'j', needs: 'host.read' },
    ],
  },
  {
    name: words.nav.cluster,
    places: [
      { path: '/hosts', name: words.titles.hosts, Icon: Server, load: withWords(['hosts'], () => import('./pages/hosts/Hosts.svelte')), key: 'h', needs: 'host.read' },
      { path: '/cluster', name: words.titles.health, Icon: Activity, load: withWords(['health'], () => import('./pages/health/Health.svelte')), key: 'c', needs: 'host.read' },
      { path: '/events', name: words.titles.events, Icon: History, load: withWords(['events'], () => import('./pages/events/Events.svelte')), key: 'e', needs: 'log.read' },
    ],
  },
  {
    name: words.nav.settings,
    places: [
      { path: '/settings/firewall', name: words.titles.firewall, Icon: SlidersHorizontal, load: withWords(['firewall'], () => import('./pages/firewall/Firewall.svelte')), key: 's', needs: 'sip.read' },
      { path: '/settings/endpoints', name: words.titles.endpoints, Icon: PhoneCall, load: withWords(['endpoints', 'service'], () => import('./pages/endpoints/Endpoints.svelte')), key: 't', needs: 'sip.read' },
      { path: '/settings/feeds', name: words.titles.feeds, Icon: Rss, load: withWords(['feeds'], () => import('./pages/feeds/Feeds.svelte')), key: 'f', needs: 'sip.read' },
      { path: '/settings/notifications', name: words.titles.notifications, Icon: Mail, load: withWords(['notifications'], () => import('./pages/notifications/Notifications.svelte')), key: 'm', needs: 'sip.read' },
    ],
  },
  {
    name: words.nav.access,
    places: [
      { path: '/users', name: words.titles.users, Icon: UserRound, load: withWords(['access', 'users'], () => import('./pages/users/Users.svelte')), key: 'u', needs: 'user.read' },
      { path: '/roles', name: words.titles.roles, Icon: Award, load: withWords(['access', 'roles'], () => import('./pages/roles/Roles.svelte')), key: 'r' },
      { path: '/partitions', name: words.titles.partitions, Icon: Grid, load: withWords(['access', 'compute', 'partitions'], () => import('./pages/partitions/Partitions.svelte')), key: 'p' },
      { path: '/account/tokens', name: words.titles.tokens, Icon: Terminal, load: withWords(['access', 'tokens'], () => import('./pages/tokens/Tokens.svelte')), key: 'k' },
      { path: '/settings/sessions', name: words.titles.sessions, Icon: KeyRound, load: withWords(['sessions'], () => import('./pages/Sessions.svelte')), key: 'i' },
      { path: '/audit', name: words.titles.audit, Icon: Book, load: withWords(['access', 'audit'], () => import('./pages/audit/Audit.svelte')), key: 'o', needs: 'audit.read' },
    ],
  },
];

const PLACES = GROUPS.flatMap(({ places }) => places);

const PROTECTION: Place = { path: '/protection', name: words.titles.protection, Icon: ShieldBan, load: withWords(['compute', 'own-protection'], () => import('./pages/protection/Protection.svelte')), key: 'b' };

/** A customer's navigation has only what a customer can use, the servers first. */
function groupsOfCustomer(): typeof GROUPS {
  const at = (...paths: string[]) => paths.flatMap((path) => PLACES.filter((place) => place.path === path));
  const [only, ...further] = ownPartitions();
  const usage = at('/partitions').map((place): Place => ({ ...place, path: further.length === 0 ? `/partitions/${only}` : place.path, name: words.titles.usage, Icon: Gauge, needs: 'vps.read' }));
  return [
    { name: words.titles.endpoints, places: [...at('/vps'), ...(mayInOwn('sip.read') ? [PROTECTION] : []), ...at('/backups')] },
    { name: words.nav.account, places: [...at('/users'), ...(may('role.edit') ? at('/roles') : []), ...usage, ...at('/account/tokens', '/settings/sessions', '/audit')] },
  ];
}

/** Pages that other pages lead to. */
const OTHERS: readonly (Page & { path: RegExp })[] = [
  { path: /^\/ip\/[^/]+$/, load: withWords(['ip', 'attack-log', 'partners'], () => import('./pages/ip/Ip.svelte')), needs: 'sip.read' },
  { path: /^\/vps\/[^/]+$/, load: withWords(['compute', 'vps'], () => import('./pages/vps/Server.svelte')), needs: 'vps.read' },
  { path: /^\/sites\/[^/]+$/, load: withWords(['compute', 'jobs', 'sites'], () => import('./pages/sites/Site.svelte')), needs: 'host.read' },
  { path: /^\/partitions\/[^/]+$/, load: withWords(['access', 'compute', 'partitions'], () => import('./pages/partitions/Customer.svelte')), needs: 'vps.read' },
  { path: /^\/setup$/, load: withWords(['setup', 'firewall'], () => import('./pages/setup/Setup.svelte')), needs: 'settings.edit' },
  { path: /^\/users\/[^/]+$/, load: withWords(['access', 'users', 'tokens'], () => import('./pages/users/User.svelte')), needs: 'user.read' },
  { path: /^\/account$/, load: withWords(['access', 'profile'], () => import('./pages/profile/Profile.svelte')) },
];

/** The pages that need no session. */
export const signInPage = withWords(['access', 'sign-in'], () => import('./pages/sign-in/SignIn.svelte'));
export const setPasswordPage = withWords(['access', 'sign-in'], () => import('./pages/sign-in/SetPassword.svelte'));

/** The navigation, without the pages that the user may not open. */
export function groups(): typeof GROUPS {
  if (sessions.me?.must_set_up_second_factor) return [];
  const open = (isProvider() ? GROUPS : groupsOfCustomer()).map(({ name, places }) => ({ name, places: places.filter(({ needs }) => needs === undefined || may(needs)) }));
  return open.filter(({ places }) => places.length > 0);
}

/** The path to show in place of `path`: not every user has a dashboard. */
export function destination(path: string): string {
  if (sessions.me?.must_set_up_second_factor) return '/account';
  // The daily summary links to the attack log.
  if (!isProvider() && mayInOwn('sip.read') && (path === '/attacks' || (path === '/' && !may('vps.read')))) return PROTECTION.path;
  if (path !== '/') return path;
  // Sites and Replication need only what Hosts needs, which is the better start.
  return PLACES.find(({ path, needs }) => needs !== undefined && may(needs) && path !== '/sites' && path !== '/replication')?.path ?? '/account';
}

/** The page of `path`; null if there is none. */
export function pageAt(path: string): Page | null {
  return [...PLACES, PROTECTION].find((place) => place.path === path) ?? OTHERS.find((other) => other.path.test(path)) ?? null;
}
