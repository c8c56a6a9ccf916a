/** The request of a form: whether it is under way, and which field was refused. */

import { Problem } from '../lib/problem';

export class Sending {
  busy = $state(false);
  problem = $state.raw<Problem | null>(null);

  get message(): string {
    return this.problem?.message ?? '';
  }

  isWrong(field: string): boolean {
    return this.problem?.members['field'] === field;
  }

  refuse(field: string, text: string): void {
    this.problem = new Problem(422, 'invalid_field', text, null, { field });
  }

  /**
   * Returns null if the request was refused or aborted. `texts` replace the host's words about a
   * field.
   */
  async run<Answer>(
    request: () => Promise<Answer>,
    texts: Record<string, string> = {},
  ): Promise<Answer | null> {
    this.busy = true;
    this.problem = null;
    try {
      return await request();
    } catch (problem) {
      if (problem instanceof DOMException && problem.name === 'AbortError') return null;
      if (!(problem instanceof Problem)) throw problem;
      this.problem = problem;
      for (const [field, text] of Object.entries(texts)) if (this.isWrong(field)) this.refuse(field, text);
      return null;
    } finally {
      this.busy = false;
    }
  }
}
