/**
 * How many attacks came since a list was fetched. The host counts: only it knows which ones the
 * filters find.
 */

import * as api from '../../../lib/api';
import type { Page } from '../../../lib/dto';
import { Problem } from '../../../lib/problem';
import { live } from '../../../state/live.svelte';

/** A flood of attacks leads to at most one request in this time. */
const ASK_AFTER_MS = 1000;

interface Shown {
  filters: Record<string, string | null>;
  asOf: number;
}

export class NewAttacks {
  count = $state(0);

  #timer: ReturnType<typeof setTimeout> | undefined;

  /**
   * Counts the attacks that are newer than the shown list, until the returned function is called.
   */
  follow(shown: Shown): () => void {
    this.count = 0;
    let over = false;
    const ask = async () => {
      const count = await countSince(shown);
      this.#timer = undefined;
      if (!over && count !== null) this.count = count;
    };
    const forget = live.listen(({ kind }) => {
      if (!live.paused && (kind === 'attack' || kind === 'resync'))
        this.#timer ??= setTimeout(() => void ask(), ASK_AFTER_MS);
    });
    return () => {
      over = true;
      forget();
      clearTimeout(this.#timer);
      this.#timer = undefined;
    };
  }
}

async function countSince({ filters, asOf }: Shown): Promise<number | null> {
  const total = async (as_of: number | null) =>
    (await api.get<Page<unknown>>('/attacks', { ...filters, per: 1, as_of })).total;
  try {
    const [now, then] = await Promise.all([total(null), total(asOf)]);
    return Math.max(0, now - then);
  } catch (problem) {
    // The next attack leads to another attempt.
    if (!(problem instanceof Problem)) throw problem;
    return null;
  }
}
