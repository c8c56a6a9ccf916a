/**
 * The dashboard's totals: fetched, updated by live events, and fetched again when only the host can
 * count.
 */

import * as api from '../lib/api';
import { reduceSummary, wantsRefresh } from '../lib/dashboard';
import type { LiveEvent, Summary } from '../lib/dto';
import { Problem } from '../lib/problem';
import { live } from './live.svelte';

/** "In the last hour" changes without any event. */
const POLL_MS = 15_000;
/** Many blocks at once lead to one request a second, not one each. */
const REFRESH_EVERY_MS = 1000;
/** The delay of the first of these requests. */
const REFRESH_FIRST_MS = 150;

export class SummaryPage {
  summary = $state.raw<Summary | null>(null);
  problem = $state.raw<Problem | null>(null);

  #timer: ReturnType<typeof setTimeout> | undefined;
  #loadedAt = 0;
  #newestAttack = 0;

  /**
   * Updates the totals until the returned function is called. {@link load} fetches the first ones.
   */
  follow(): () => void {
    const poll = setInterval(() => void this.load(), POLL_MS);
    const forget = live.listen((event) => this.#receive(event));
    return () => {
      clearInterval(poll);
      clearTimeout(this.#timer);
      forget();
    };
  }

  async load(): Promise<void> {
    if (live.paused && this.summary !== null) return;
    this.#loadedAt = performance.now();
    try {
      const summary = await api.summary();
      live.heard(summary.as_of);
      if (this.summary === null || summary.as_of >= this.summary.as_of) this.summary = summary;
      this.problem = null;
      // A newer attack arrived during the request, and the answer lacks it: fetch again soon.
      if (summary.as_of < this.#newestAttack) this.#refreshSoon();
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      this.problem = problem;
    }
  }

  #receive(event: LiveEvent): void {
    if (live.paused || this.summary === null) return;
    this.summary = reduceSummary(this.summary, event);
    if (event.kind === 'attack') this.#newestAttack = Math.max(this.#newestAttack, event.data.log_index);
    const isKnown = event.kind === 'hello' && event.data.as_of <= this.summary.as_of;
    if (wantsRefresh(event) && !isKnown) this.#refreshSoon();
  }

  #refreshSoon(): void {
    if (this.#timer !== undefined) return;
    const since = performance.now() - this.#loadedAt;
    this.#timer = setTimeout(
      () => {
        this.#timer = undefined;
        void this.load();
      },
      Math.max(REFRESH_FIRST_MS, REFRESH_EVERY_MS - since),
    );
  }
}
