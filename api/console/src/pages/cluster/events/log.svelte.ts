/** A page of the log: the entries that the address bar asks for, and how many came since. */

import * as api from '../../../lib/api';
import { Problem } from '../../../lib/problem';
import { between } from '../../../lib/range';
import { clock } from '../../../state/clock.svelte';
import { live } from '../../../state/live.svelte';
import { route } from '../../../state/route.svelte';
import { isName, isSource, readGroup, type Entry } from './entries';
import { KINDS } from './kinds';

const ROWS = 50;
/**
 * The API ends a page early if it had to read much of the log, so one view fetches up to this many
 * pages.
 */
const MAX_PAGES = 4;
const FRESH_EVERY_MS = 3000;
const MAX_FRESH = 200;

interface Answer {
  items: Entry[];
  next: number | null;
  as_of: number;
}

export class LogPage {
  answer = $state.raw<Answer | null>(null);
  problem = $state.raw<Problem | null>(null);
  /** Other entries than the visible ones are being fetched. */
  isSwitching = $state(false);
  fresh = $state(0);
  #request: AbortController | null = null;

  /** Identifies the view. It changes with the filters, but not when a row is opened. */
  get view(): string {
    return JSON.stringify(
      ['kind', 'source', 'host', 'range', 'since', 'until', 'page', 'at'].map((name) =>
        route.params.get(name),
      ),
    );
  }

  /**
   * The last entry of the page, unless it is the newest. The parameter is named `page`, because
   * every change of a filter removes that one.
   */
  get last(): string | null {
    const page = route.params.get('page');
    return page !== null && /^\d+$/.test(page) ? page : null;
  }

  /** Keeps the page up to date until the returned function is called. */
  follow(): () => void {
    void this.load();
    const timer = setInterval(() => void this.#count(), FRESH_EVERY_MS);
    return () => {
      clearInterval(timer);
      this.#request?.abort();
    };
  }

  async load(): Promise<void> {
    this.#request?.abort();
    const request = new AbortController();
    this.#request = request;
    this.isSwitching = this.answer !== null;
    try {
      const answer = await this.#read(request.signal);
      if (request.signal.aborted) return;
      this.answer = answer;
      this.problem = null;
      this.fresh = 0;
    } catch (problem) {
      if (request.signal.aborted) return;
      if (!(problem instanceof Problem)) throw problem;
      this.problem = problem;
    } finally {
      if (this.#request === request) this.isSwitching = false;
    }
  }

  async #read(signal: AbortSignal): Promise<Answer> {
    const filters = this.#filters();
    const { since, until } = between(route.params, clock.read());
    const first = await api.get<Answer>(
      '/log',
      { ...filters, since, until: this.last ?? until, per: ROWS },
      signal,
    );
    const items = [...first.items];
    let { next } = first;
    for (let pages = 1; pages < MAX_PAGES && next !== null && items.length < ROWS; pages += 1) {
      const more = await api.get<Answer>(
        '/log',
        { ...filters, since, until: next, per: ROWS - items.length },
        signal,
      );
      items.push(...more.items);
      next = more.next;
    }
    return { items, next, as_of: first.as_of };
  }

  #filters(): Record<string, string | null> {
    const group = readGroup(route.params.get('kind'));
    const source = route.params.get('source') ?? '';
    return {
      kind: group === null ? null : KINDS[group].join(','),
      source: isSource(source) ? source : null,
      of: isName(source) ? source : null,
      host: route.params.get('host'),
    };
  }

  /** Counts the new entries that the filters let through, while the newest page is shown. */
  async #count(): Promise<void> {
    const shownIndex = this.answer?.as_of;
    if (
      shownIndex === undefined ||
      live.paused ||
      live.index <= shownIndex ||
      this.last !== null ||
      route.params.has('until')
    )
      return;
    try {
      const { items } = await api.get<Answer>('/log', {
        ...this.#filters(),
        since: shownIndex + 1,
        per: MAX_FRESH,
      });
      if (this.answer?.as_of === shownIndex) this.fresh = items.length;
    } catch (problem) {
      // The stream shows that the host does not answer.
      if (!(problem instanceof Problem)) throw problem;
    }
  }
}
