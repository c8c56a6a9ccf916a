/** The live stream's state and its listeners within this tab. */

import { EVENTS_URL } from '../lib/api';
import type { Hello, LiveEvent } from '../lib/dto';
import { openStream, type Stream } from '../lib/stream';
import { clock } from './clock.svelte';
import { route } from './route.svelte';
import { sessions } from './session.svelte';

type Status = 'connecting' | 'live' | 'lost';

/** Quicker reconnections are not shown. */
const LOST_AFTER_MS = 1500;

class Live {
  status = $state<Status>('connecting');
  /** The user has paused live updates. */
  #held = $state(false);
  /** When this tab last heard the host, by the host's clock. */
  heardAt = $state<number | null>(null);
  /** The last log index that the host has applied. */
  index = $state(0);
  /** The host runs another version than the one this page was loaded from. */
  outdated = $state(false);
  /** Called whenever the host has answered. */
  onHeard: (() => void) | null = null;

  #build: string | null = null;
  #listeners = new Set<(event: LiveEvent) => void>();
  #lostTimer: ReturnType<typeof setTimeout> | undefined;
  #stream: Stream | null = null;

  /** Whether the page is frozen, because the user has paused live updates or looks at the past. */
  get paused(): boolean {
    return this.#held || route.at !== null;
  }

  set paused(held: boolean) {
    this.#held = held;
  }

  start(): void {
    this.#stream ??= openStream(EVENTS_URL, {
      onEvent: (event) => this.#receive(event),
      onStatus: (status) => this.#setStatus(status),
      onRefused: () => void sessions.load(),
    });
  }

  renew(): void {
    this.#stream?.renew();
  }

  stop(): void {
    this.#stream?.close();
    this.#stream = null;
    clearTimeout(this.#lostTimer);
    this.status = 'connecting';
    this.paused = false;
  }

  /** Calls `listener` with every event until the returned function is called. */
  listen(listener: (event: LiveEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Notes that the host has answered. */
  heard(index?: number): void {
    this.heardAt = clock.read();
    this.onHeard?.();
    if (index !== undefined && index > this.index) this.index = index;
  }

  #receive(event: LiveEvent): void {
    const index = (event.data as { log_index?: unknown } | null)?.log_index;
    this.heard(typeof index === 'number' ? index : undefined);
    if (event.kind === 'hello') this.#greet(event.data);
    for (const listener of this.#listeners) listener(event);
  }

  #greet(hello: Hello): void {
    this.heard(hello.as_of);
    this.#build ??= hello.build;
    if (hello.build !== this.#build) this.outdated = true;
  }

  #setStatus(status: 'live' | 'lost'): void {
    clearTimeout(this.#lostTimer);
    if (status === 'live') this.status = 'live';
    else this.#lostTimer = setTimeout(() => (this.status = 'lost'), LOST_AFTER_MS);
  }
}

export const live = new Live();
