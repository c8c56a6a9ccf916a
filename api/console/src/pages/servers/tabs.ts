/** The five tabs of a server's page, and their parts. The address bar names the part. Pure. */

const TABS = {
  overview: ['overview', 'timeline', 'attacks', 'tasks'],
  phones: ['phones', 'calls'],
  recovery: ['recovery', 'snapshots'],
  terminal: ['screen', 'terminal', 'output'],
  settings: ['settings', 'network', 'limits'],
} as const;

type TabName = keyof typeof TABS;
export type Part = (typeof TABS)[TabName][number];

export interface Tab {
  name: TabName;
  parts: Part[];
}

/** Leaves out the parts that are not offered, and the tabs that then have none. */
export function tabsOf(isOffered: Partial<Record<Part, boolean>>): Tab[] {
  return (Object.keys(TABS) as TabName[])
    .map((name) => ({ name, parts: TABS[name].filter((part) => isOffered[part] ?? true) }))
    .filter(({ parts }) => parts.length > 0);
}

/** Bookmarks may name the part `storage`, or only a phone. */
export function partIn(params: URLSearchParams, tabs: readonly Tab[]): Part {
  const named = params.get('part') ?? (params.has('phone') ? 'phones' : null);
  const wanted = named === 'storage' ? 'settings' : named;
  return tabs.flatMap(({ parts }) => parts).find((part) => part === wanted) ?? 'overview';
}
