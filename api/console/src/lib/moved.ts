/** Addresses that lead to another page: those of earlier versions, and those that people guess. Pure. */

/** The dashboard of attacks had these parameters when it was the first page. */
const OF_DASHBOARD = ['range', 'since', 'until', 'countries'];

/** The present address; null if it is this one. */
export function movedTo(path: string, search: string): string | null {
  const params = new URLSearchParams(search);
  const host = path === '/hosts' && params.get('open');
  if (host) {
    params.delete('open');
    return `/hosts/${encodeURIComponent(host)}${params.size === 0 ? '' : `?${params}`}`;
  }
  if (path === '/' && params.has('alerts')) return `/alerts${search}`;
  if (path === '/' && OF_DASHBOARD.some((name) => params.has(name))) return `/dashboard${search}`;
  const own = path.replace(/^\/servers(?=\/|$)/, '/vps').replace(/^\/customers(?=\/|$)/, '/partitions');
  return own === path ? null : own + search;
}
