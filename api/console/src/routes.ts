/** The pages, in the order of the navigation. Each is loaded when it is first opened. */

import type { Component } from 'svelte';
import Activity from '@lucide/svelte/icons/activity';
import History from '@lucide/svelte/icons/history';
import KeyRound from '@lucide/svelte/icons/key-round';
import LayoutDashboard from '@lucide/svelte/icons/layout-dashboard';
import ListChecks from '@lucide/svelte/icons/list-checks';
import PhoneCall from '@lucide/svelte/icons/phone';
import Rss from '@lucide/svelte/icons/rss';
import ScrollText from '@lucide/svelte/icons/scroll-text';
import Server from '@lucide/svelte/icons/server';
import ShieldBan from '@lucide/svelte/icons/shield-ban';
import SlidersHorizontal from '@lucide/svelte/icons/sliders-horizontal';
import Timer from '@lucide/svelte/icons/timer';
import { loadWords, words, type Part } from './words';

type Load = () => Promise<{ default: Component }>;

/** A page comes with the texts that it uses. */
const withWords =
  (parts: readonly Part[], load: Load): Load =>
  async () => {
    await loadWords(parts);
    return load();
  };

export interface Place {
  path: string;
  name: string;
  Icon: typeof Timer;
  load: Load;
  /** Key after `g` that opens it. */
  key: string;
}

export const GROUPS: readonly { name: string; places: readonly Place[] }[] = [
  {
    name: words.nav.protect,
    places: [
      { path: '/', name: words.dashboard.title, Icon: LayoutDashboard, load: () => import('./pages/Dashboard.svelte'), key: 'd' },
      { path: '/attacks', name: words.titles.attacks, Icon: ScrollText, load: withWords(['attack-log'], () => import('./pages/attacks/Attacks.svelte')), key: 'l' },
      { path: '/blocks', name: words.blocks.title, Icon: Timer, load: withWords(['lists'], () => import('./pages/Blocks.svelte')), key: 'b' },
      { path: '/deny', name: words.titles.deny, Icon: ShieldBan, load: withWords(['lists'], () => import('./pages/lists/Denylist.svelte')), key: 'n' },
      { path: '/allow', name: words.titles.allow, Icon: ListChecks, load: withWords(['lists'], () => import('./pages/lists/Allowlist.svelte')), key: 'a' },
    ],
  },
  {
    name: words.nav.cluster,
    places: [
      { path: '/hosts', name: words.titles.hosts, Icon: Server, load: withWords(['hosts'], () => import('./pages/hosts/Hosts.svelte')), key: 'h' },
      { path: '/cluster', name: words.titles.health, Icon: Activity, load: withWords(['health'], () => import('./pages/health/Health.svelte')), key: 'c' },
      { path: '/events', name: words.titles.events, Icon: History, load: withWords(['events'], () => import('./pages/events/Events.svelte')), key: 'e' },
    ],
  },
  {
    name: words.nav.settings,
    places: [
      { path: '/settings/firewall', name: words.titles.firewall, Icon: SlidersHorizontal, load: withWords(['firewall'], () => import('./pages/firewall/Firewall.svelte')), key: 's' },
      { path: '/settings/endpoints', name: words.titles.endpoints, Icon: PhoneCall, load: withWords(['endpoints'], () => import('./pages/endpoints/Endpoints.svelte')), key: 't' },
      { path: '/settings/feeds', name: words.titles.feeds, Icon: Rss, load: withWords(['feeds'], () => import('./pages/feeds/Feeds.svelte')), key: 'f' },
      { path: '/settings/sessions', name: words.titles.sessions, Icon: KeyRound, load: withWords(['sessions'], () => import('./pages/Sessions.svelte')), key: 'i' },
    ],
  },
];

/** Pages that other pages lead to. */
const OTHERS: readonly { path: RegExp; load: Load }[] = [
  { path: /^\/ip\/[^/]+$/, load: withWords(['ip', 'attack-log'], () => import('./pages/ip/Ip.svelte')) },
  { path: /^\/setup$/, load: withWords(['setup', 'firewall'], () => import('./pages/setup/Setup.svelte')) },
];

/** What shows the page of `path`; null if there is none. */
export function pageAt(path: string): Load | null {
  const place = GROUPS.flatMap(({ places }) => places).find((place) => place.path === path);
  return place?.load ?? OTHERS.find((other) => other.path.test(path))?.load ?? null;
}
