/**
 * An estimate of the host's clock for countdowns, since the browser's own clock may be wrong. While
 * the past is shown, it stands still at that moment.
 */

import { instant } from '../lib/countdown';
import { past } from './past.svelte';

const TICK_MS = 1000;
/** After this long a slower answer replaces the best estimate: clocks drift. */
const BEST_SAMPLE_AGE_MS = 60_000;

class ServerClock {
  #now = $state(Date.now());
  #offset = 0;
  #bestRoundTrip = Number.POSITIVE_INFINITY;
  #sampledAt = 0;

  constructor() {
    setInterval(() => this.#tick(), TICK_MS);
  }

  /** Milliseconds since the epoch by the host's clock, once a second. */
  get now(): number {
    return past.time ?? this.#now;
  }

  /**
   * Takes an answer of `serverNow`, assumed to be halfway between the two times of the browser's
   * clock.
   */
  sample(serverNow: string, sentAt: number, receivedAt: number): void {
    const roundTrip = receivedAt - sentAt;
    if (roundTrip > this.#bestRoundTrip && receivedAt - this.#sampledAt < BEST_SAMPLE_AGE_MS) return;
    this.#bestRoundTrip = roundTrip;
    this.#sampledAt = receivedAt;
    this.#offset = instant(serverNow) - (sentAt + roundTrip / 2);
    this.#tick();
  }

  read(): number {
    return past.time ?? this.present();
  }

  /** Returns the present time, even while the past is shown. */
  present(): number {
    return Date.now() + this.#offset;
  }

  #tick(): void {
    this.#now = Date.now() + this.#offset;
  }
}

export const clock = new ServerClock();
