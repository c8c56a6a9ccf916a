/**
 * Tracks whether this console's host has fallen silent. Writes stay allowed, since the host may
 * only be slow.
 */

import * as api from '../lib/api';
import { TICK_MS, Watchdog } from '../lib/watchdog';
import { clock } from './clock.svelte';
import { live } from './live.svelte';
import { refresh } from './polled.svelte';

class Silence {
  /** When the host was last heard, by its clock; null while it answers. */
  since = $state<number | null>(null);

  /** Watches the host until the returned function is called. */
  follow(): () => void {
    let heardAt = clock.present();
    const ask = async (signal: AbortSignal) => {
      const hasAnswered = await api.answers(signal);
      if (hasAnswered) heardAt = clock.present();
      return hasAnswered;
    };
    const watchdog = new Watchdog(ask, (isSilent) => {
      this.since = isSilent ? heardAt : null;
      if (isSilent) return;
      // The stream and the open requests may wait on connections that the host has forgotten.
      live.renew();
      if (!live.paused) void refresh();
    });
    live.onHeard = () => {
      heardAt = clock.present();
      watchdog.heard();
    };
    const timer = setInterval(() => document.hidden || watchdog.tick(), TICK_MS);
    return () => {
      clearInterval(timer);
      watchdog.stop();
      live.onHeard = null;
      this.since = null;
    };
  }
}

export const silence = new Silence();
