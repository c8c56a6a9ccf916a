/** A test message that this host sends at once, without the outbox. */

import * as api from '../../lib/api';
import type { Trial } from '../../lib/dto';
import { Sending } from '../../state/sending.svelte';

export class Test extends Sending {
  trial = $state.raw<Trial | null>(null);

  constructor(readonly path: string) {
    super();
  }

  async send(body?: object): Promise<void> {
    if (this.busy) return;
    this.trial = null;
    this.trial = await this.run(() => api.write<Trial>('POST', this.path, body));
  }
}
