/** The current page and its view. The address bar is the only place that stores them. */

import { movedTo } from '../lib/redirects';

type Change = Record<string, string | number | null>;

class Route {
  path = $state(location.pathname);
  search = $state(location.search);
  /** Counts page changes, so that they can be announced. */
  arrivals = $state(0);

  params = $derived(new URLSearchParams(this.search));
  /**
   * The moment that the whole console shows: the number of an entry, a time, or null for the
   * present.
   */
  at = $derived(this.params.get('at'));

  constructor() {
    this.#read();
    addEventListener('popstate', () => {
      const arrived = this.path !== location.pathname;
      this.#read();
      if (arrived) this.arrivals += 1;
    });
    document.addEventListener('click', (click) => this.#follow(click));
  }

  /**
   * Opens another page, or the same one with another view, with an entry in the browser's history.
   */
  go(to: string): void {
    const arrived = new URL(to, location.href).pathname !== this.path;
    history.pushState(null, '', to);
    this.#read();
    if (arrived) {
      scrollTo(0, 0);
      this.arrivals += 1;
    }
  }

  /** Opens another page in place of this one, which leaves the history. */
  replace(to: string): void {
    history.replaceState(null, '', to);
    this.#read();
  }

  /** Changes the view without an entry in the history, such as while the user types. */
  amend(search: string): void {
    history.replaceState(null, '', location.pathname + search);
    this.#read();
  }

  /**
   * This page with some parameters changed; null or '' removes one. Another view begins with its
   * first page.
   */
  with(change: Change): string {
    const params = new URLSearchParams(this.search);
    if (!('page' in change)) params.delete('page');
    for (const [name, value] of Object.entries(change)) {
      if (value === null || value === '') params.delete(name);
      else params.set(name, String(value));
    }
    return this.path + (params.size === 0 ? '' : `?${params}`);
  }

  /** Applies {@link with} at once, without an entry in the history. */
  filter(change: Change): void {
    this.amend(this.with(change).slice(this.path.length));
  }

  /** Adds the shown moment to a link, so that a link in the past stays in the past. */
  #keepMoment(link: HTMLAnchorElement): string {
    const params = new URLSearchParams(link.search);
    if (this.at === null || params.has('at') || link.dataset['now'] !== undefined)
      return link.pathname + link.search;
    params.set('at', this.at);
    return `${link.pathname}?${params}`;
  }

  #read(): void {
    const moved = movedTo(location.pathname, location.search);
    if (moved !== null) history.replaceState(null, '', moved);
    this.path = location.pathname;
    this.search = location.search;
  }

  #follow(click: MouseEvent): void {
    if (
      click.defaultPrevented ||
      click.button !== 0 ||
      click.metaKey ||
      click.ctrlKey ||
      click.shiftKey ||
      click.altKey
    )
      return;
    const link = click.target instanceof Element ? click.target.closest('a') : null;
    if (!link || link.origin !== location.origin || link.target !== '' || link.hasAttribute('download'))
      return;
    if (link.hash !== '' && link.pathname === location.pathname) return;
    click.preventDefault();
    this.go(this.#keepMoment(link));
  }
}

export const route = new Route();
