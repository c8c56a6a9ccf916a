/** A list of the API: the rows that the address bar asks for, and how many came since. */

import { untrack } from 'svelte';
import * as api from '../lib/api';
import type { LiveEvent, Page } from '../lib/dto';
import { Problem } from '../lib/problem';
import { between, type Range } from '../lib/range';
import { clock } from './clock.svelte';
import { live } from './live.svelte';
import { route } from './route.svelte';

export const ROWS: readonly number[] = [15, 50, 100];
const DEFAULT_ROWS = 50;

interface Options {
  /** The parameters of the address bar that go to the API as they are. */
  params: readonly string[];
  /** The list has a range of time: `range`, `since` and `until`. */
  range?: Range | 'all';
  /** Whether an event adds a row, which is then offered to the user. */
  isNew?: (event: LiveEvent) => boolean;
  /** The rows of a page, unless the address bar says another number. */
  per?: number;
}

export class Listing<Item> {
  /** It is a function, since the path may change with the page's state. */
  readonly path: () => string;
  readonly options: Options;

  constructor(path: () => string, options: Options) {
    this.path = path;
    this.options = options;
  }

  answer = $state.raw<Page<Item> | null>(null);
  problem = $state.raw<Problem | null>(null);
  /** Other rows than the visible ones are being fetched. */
  isSwitching = $state(false);
  /** Counts the new rows. They are not shown, so that nothing moves under the pointer. */
  fresh = $state(0);

  get page(): number {
    return Math.max(1, Math.trunc(Number(route.params.get('page'))) || 1);
  }

  get per(): number {
    const per = Number(route.params.get('per'));
    return ROWS.includes(per) ? per : (this.options.per ?? DEFAULT_ROWS);
  }

  get pages(): number {
    return Math.max(1, Math.ceil((this.answer?.total ?? 0) / this.per));
  }

  /** Whether a filter leaves rows out. */
  get filtered(): boolean {
    return [...this.options.params, 'range', 'since', 'until'].some(
      (name) => name !== 'sort' && route.params.has(name),
    );
  }

  #shown = '';
  #request: AbortController | null = null;

  /**
   * Keeps the list in step with the address bar until the returned function is called. Call it in
   * an `$effect`: it runs again when the view changes.
   */
  follow(): () => void {
    const filters = this.filters(clock.read());
    const view = JSON.stringify([
      this.path(),
      this.per,
      route.at,
      ...this.options.params.map((name) => route.params.get(name)),
      route.params.get('range'),
    ]);
    // Further pages of one view show the same log index as the first.
    const asOf = untrack(() => (this.page > 1 && view === this.#shown ? this.answer?.as_of : undefined));
    this.#shown = view;
    const params = { ...filters, page: this.page, per: this.per, as_of: asOf };
    untrack(() => void this.#fetch(params));
    const { isNew } = this.options;
    const forget = live.listen((event) => {
      if (!live.paused && isNew?.(event)) this.fresh += 1;
    });
    return () => {
      forget();
      this.#request?.abort();
    };
  }

  /** The filters as the API takes them, for this list, its counts and its export. */
  filters(now: number): Record<string, string | null> {
    const { params, range } = this.options;
    const filters = Object.fromEntries(params.map((name) => [name, route.params.get(name)]));
    return range === undefined
      ? filters
      : { ...filters, ...between(route.params, now, range === 'all' ? null : range) };
  }

  /** Fetches the first page again, with what is new. */
  async show(): Promise<void> {
    if (this.page > 1) route.go(route.with({ page: null }));
    else await this.reload();
  }

  async reload(): Promise<void> {
    await this.#fetch({ ...this.filters(clock.read()), page: this.page, per: this.per });
  }

  async #fetch(params: Record<string, string | number | null | undefined>): Promise<void> {
    this.#request?.abort();
    const request = new AbortController();
    this.#request = request;
    this.isSwitching = this.answer !== null;
    try {
      const answer = await api.get<Page<Item>>(this.path(), params, request.signal);
      if (request.signal.aborted) return;
      live.heard(answer.as_of);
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
}
