/** Attacks over the chosen range, in bars; the last one grows with live attacks. */

import type { components } from '$openapi';
import { instant } from '../../../lib/countdown';
import { attacksLink, fill, stepOf } from '../../../lib/dashboard-range';
import type { Page } from '../../../lib/dto';
import type { Between } from '../../../lib/range';
import { live } from '../../../state/live.svelte';
import { Resource } from '../../../state/resource.svelte';
import { route } from '../../../state/route.svelte';

const POLL_MS = 30_000;
/** This many recent attacks are kept, since an answer that is on its way may lack them. */
const MAX_LATER = 2000;

export class Trend {
  readonly #rate: Resource<Page<components['schemas']['RateBucket']>>;
  #view = '';
  /** The log indexes of the attacks since the last answer. */
  #later = $state.raw<readonly number[]>([]);

  /** What the last request asked for, in milliseconds. */
  #requested = { since: 0, until: 0, step: 1 };

  constructor(bounds: () => Between, now: () => number) {
    const params = (): Record<string, string | number | null> => {
      const between = bounds();
      const seconds = stepOf(route.params, between, now());
      const { since, until } = between;
      this.#requested = {
        since: since === null ? 0 : instant(since),
        until: until === null ? now() : instant(until),
        step: seconds * 1000,
      };
      return { ...between, seconds };
    };
    this.#rate = new Resource(() => '/stats/rate', { params, every: POLL_MS });
  }

  /** The bars, and when the first one begins; null until they are known. */
  shown = $derived.by((): { since: number; bars: number[]; step: number } | null => {
    const rate = this.#rate.value;
    if (rate === null) return null;
    const { since, until, step } = this.#requested;
    const first = rate.items[0];
    const filled = fill(
      rate.items,
      since === 0 && first !== undefined ? instant(first.since) : since,
      until,
      step,
    );
    const later = route.params.has('until') ? 0 : this.#later.filter((index) => index > rate.as_of).length;
    filled.bars.push((filled.bars.pop() ?? 0) + later);
    return { ...filled, step };
  });

  get total(): number | null {
    return this.shown?.bars.reduce((sum, n) => sum + n, 0) ?? null;
  }

  get problem(): string | null {
    return this.#rate.problem?.message ?? null;
  }

  /** Call it in an `$effect`. */
  follow(): () => void {
    const view = attacksLink(route.params);
    if (view !== this.#view) this.#rate.value = null;
    this.#view = view;
    const forget = live.listen((event) => {
      if (event.kind === 'attack' && !live.paused)
        this.#later = [...this.#later.slice(1 - MAX_LATER), event.data.log_index];
    });
    const stop = this.#rate.follow();
    return () => {
      forget();
      stop();
    };
  }

  load(): Promise<void> {
    return this.#rate.load();
  }
}
