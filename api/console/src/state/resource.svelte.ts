/** One document of the API, fetched again when something that it depends on has happened. */

import * as api from '../lib/api';
import type { LiveEvent } from '../lib/dto';
import { Problem } from '../lib/problem';
import { live } from './live.svelte';

/** Many events lead to one request, this soon after the first. */
const AGAIN_AFTER_MS = 400;

export class Resource<Document> {
  value = $state.raw<Document | null>(null);
  problem = $state.raw<Problem | null>(null);

  #request: AbortController | null = null;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    readonly path: () => string,
    readonly options: {
      params?: () => Record<string, string | number | null>;
      /** Whether an event changes the document. */
      changedBy?: (event: LiveEvent) => boolean;
      /** Milliseconds between two fetches, for what changes without an event. */
      every?: number;
    } = {},
  ) {}

  /**
   * Keeps the document up to date until the returned function is called. Call it in an `$effect`.
   */
  follow(): () => void {
    void this.load();
    const { changedBy, every } = this.options;
    const forget = live.listen((event) => {
      // A stream begins at the present: a change between the fetch and `hello` has no event.
      const isGap = event.kind === 'resync' || (event.kind === 'hello' && changedBy !== undefined);
      if (!live.paused && (isGap || changedBy?.(event))) this.#again();
    });
    const poll = every === undefined ? undefined : setInterval(() => live.paused || void this.load(), every);
    return () => {
      forget();
      clearInterval(poll);
      clearTimeout(this.#timer);
      this.#timer = undefined;
      this.#request?.abort();
    };
  }

  async load(): Promise<void> {
    this.#request?.abort();
    const request = new AbortController();
    this.#request = request;
    try {
      const value = await api.get<Document>(this.path(), this.options.params?.() ?? {}, request.signal);
      if (request.signal.aborted) return;
      this.value = value;
      this.problem = null;
    } catch (problem) {
      if (request.signal.aborted) return;
      if (!(problem instanceof Problem)) throw problem;
      this.problem = problem;
    }
  }

  /** Takes the answer of a write. An open request may have an older one, and is dropped. */
  set(value: Document): void {
    this.#request?.abort();
    this.value = value;
  }

  #again(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      void this.load();
    }, AGAIN_AFTER_MS);
  }
}
