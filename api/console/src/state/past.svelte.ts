/** The moment of the past that the page shows. */

import { instant } from '../lib/countdown';
import { hasPast, pageHasPast } from '../lib/past';
import { route } from './route.svelte';
import { reachesAll } from './session.svelte';

/**
 * Whether this page shows the chosen moment. It must then leave out live data, which has no past:
 * phones, load, progress. Any other page shows the present, and the banner says so.
 */
export function showsPast(): boolean {
  return route.at !== null && pageHasPast(route.path, reachesAll());
}

/** The `at` of a request for this path; null asks for the present. */
export function momentFor(path: string): string | null {
  return route.at !== null && hasPast(path, reachesAll()) ? route.at : null;
}

class Past {
  /** How much of the log the host has read, from 0 to 1, while a request waits for that. */
  progress = $state<number | null>(null);

  /** The `at` of the last answer about the past, and the time that the host gave for it. */
  #at = $state('');
  #time = $state(0);

  /**
   * The time of the moment that the page shows. Null in the present, and until the host has named
   * the time of an entry.
   */
  get time(): number | null {
    if (!showsPast()) return null;
    const at = route.at ?? '';
    if (!/^\d+$/.test(at)) return instant(at) || null;
    return at === this.#at ? this.#time : null;
  }

  learn(at: string, time: string): void {
    this.#at = at;
    this.#time = instant(time);
  }
}

export const past = new Past();
