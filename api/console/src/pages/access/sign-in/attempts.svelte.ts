/** Requests with a password or a code: after wrong ones the host makes the caller wait. */

import { Sending } from '../../../state/sending.svelte';

export class Attempts extends Sending {
  /** The host accepts no attempt before this time of the browser's monotonic clock. */
  openAt = $state(0);

  override async run<Answer>(request: () => Promise<Answer>): Promise<Answer | null> {
    const answer = await super.run(request);
    this.openAt = performance.now() + (this.problem?.retryAfterSeconds ?? 0) * 1000;
    // The button's countdown already tells the user to wait.
    if (this.problem?.status === 429 && this.problem.retryAfterSeconds !== null) this.problem = null;
    return answer;
  }
}
