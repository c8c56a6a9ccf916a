/** The rows of a list that the user has selected, by key. */

import { SvelteSet } from 'svelte/reactivity';

export class Selection {
  readonly #picked = new SvelteSet<string>();
  /** The row at which a range begins that is selected with Shift. */
  #last: string | null = null;

  has(key: string): boolean {
    return this.#picked.has(key);
  }

  /**
   * Selects or deselects a row. With `toHere`, it also does so for all rows between it and the last
   * one, in the order of `keys`.
   */
  pick(key: string, on: boolean, keys: readonly string[], toHere: boolean): void {
    const index = keys.indexOf(key);
    const from = toHere && this.#last !== null ? keys.indexOf(this.#last) : -1;
    const start = from === -1 ? index : from;
    this.all(keys.slice(Math.min(start, index), Math.max(start, index) + 1), on);
    this.#last = key;
  }

  all(keys: readonly string[], on: boolean): void {
    for (const key of keys)
      if (on) this.#picked.add(key);
      else this.#picked.delete(key);
  }

  clear(): void {
    this.#picked.clear();
    this.#last = null;
  }
}
