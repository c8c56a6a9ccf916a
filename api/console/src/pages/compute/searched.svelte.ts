/** A page of a list that the host searches, filters and sorts. */

import { untrack } from 'svelte';
import { Polled } from '../../state/polled.svelte';
import { route } from '../../state/route.svelte';
import { steadyOrder } from './order';

interface List {
  items: unknown[];
  counts?: { trouble: number } | null;
}

export class Searched<Answer extends List> extends Polled<Answer> {
  /**
   * The last answer. It stays until that of another view comes, so that the page does not flash
   * while the user types.
   */
  shown = $state.raw<Answer | null>(null);

  constructor(path: () => string, options: Polled<Answer>['options']) {
    // A page stays mounted for a moment after the path changes, and would then send the next page's
    // filters.
    const home = route.path;
    super(() => (route.path === home ? path() : null), options);
  }

  get isStale(): boolean {
    return this.value === null;
  }

  /**
   * Call it while the component starts. Rows keep their places, until the view changes or new
   * trouble must come first.
   */
  show(keyOf: (row: Answer['items'][number]) => string): this {
    let order = steadyOrder(keyOf);
    $effect(() => this.follow());
    $effect(() => {
      const answer = this.value;
      const before = untrack(() => this.shown);
      if (answer === null || (answer.counts?.trouble ?? 0) > (before?.counts?.trouble ?? 0))
        order = steadyOrder(keyOf);
      if (answer !== null) this.shown = { ...answer, items: order(answer.items) };
      else if (this.problem !== null) this.shown = null;
    });
    return this;
  }
}
