/** The audit records that the address bar asks for. `upto` is the newest entry of an older page. */

import { untrack } from 'svelte';
import * as api from '../../lib/api';
import { Problem } from '../../lib/problem';
import { between } from '../../lib/range';
import { clock } from '../../state/clock.svelte';
import { route } from '../../state/route.svelte';
import { search, type Found } from './search';

export const FILTERS = ['q', 'user', 'result', 'range', 'since', 'until'];

/** The filters as the API takes them, for the list and its export. */
export function filters() {
  const text = (name: string) => route.params.get(name)?.trim() ?? null;
  const { since, until } = between(route.params, clock.read());
  return {
    q: text('q'),
    user: text('user'),
    result: text('result'),
    automatic: String(text('automatic') === 'true'),
    since,
    until: until ?? route.at,
  };
}

export class Records {
  value = $state.raw<Found | null>(null);
  problem = $state.raw<Problem | null>(null);
  searching = $state(false);

  /** Opening a row changes neither of these, and fetches nothing. */
  #view = $derived(route.with({ open: null, upto: null }));
  #upto = $derived(route.params.get('upto'));
  #shown: string | null = null;
  #request: AbortController | null = null;

  /** Call it in an `$effect`: it runs again when the view changes. */
  follow(): () => void {
    // Other filters begin with the newest records.
    const restarts = this.#upto !== null && this.#shown !== null && this.#shown !== this.#view;
    this.#shown = this.#view;
    if (route.path === '/audit') untrack(() => (restarts ? route.filter({ upto: null }) : void this.load()));
    return () => this.#request?.abort();
  }

  async load(): Promise<void> {
    this.#request?.abort();
    this.#request = new AbortController();
    const { signal } = this.#request;
    const wanted = filters();
    this.searching = true;
    this.problem = null;
    try {
      for await (const found of search(this.#upto ?? wanted.until, (until, per) =>
        api.get<Found>('/audit', { ...wanted, until, per }, signal),
      )) {
        if (signal.aborted) return;
        this.value = found;
      }
    } catch (problem) {
      if (signal.aborted) return;
      if (!(problem instanceof Problem)) throw problem;
      this.value = null;
      this.problem = problem;
    }
    this.searching = false;
  }
}
