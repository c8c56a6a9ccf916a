/**
 * Notices that the host has fallen silent. A dead machine causes no error, and EventSource hides
 * the stream's heartbeat. It counts ticks instead of reading a clock, so that a tab that was frozen
 * or asleep first asks.
 */

export const TICK_MS = 1000;
/** This and the next limit count ticks. */
const ASK_AFTER = 3;
const SILENT_AFTER = 10;
/** A connection that was opened to a dead machine may never notice its return. */
const ASK_AGAIN_AFTER = 10;

export class Watchdog {
  #quiet = 0;
  #sinceAsked = Number.POSITIVE_INFINITY;
  #request: AbortController | null = null;

  /**
   * `ask` tells whether the host has answered, and never fails. `onChange` gets whether the host is
   * silent.
   */
  constructor(
    readonly ask: (signal: AbortSignal) => Promise<boolean>,
    readonly onChange: (isSilent: boolean) => void,
  ) {}

  heard(): void {
    const wasSilent = this.#quiet >= SILENT_AFTER;
    this.#quiet = 0;
    if (wasSilent) this.onChange(false);
  }

  tick(): void {
    this.#quiet += 1;
    this.#sinceAsked += 1;
    if (this.#quiet === SILENT_AFTER) this.onChange(true);
    if (
      this.#quiet >= ASK_AFTER &&
      this.#sinceAsked >= (this.#request === null ? ASK_AFTER : ASK_AGAIN_AFTER)
    )
      void this.#ask();
  }

  stop(): void {
    this.#request?.abort();
  }

  async #ask(): Promise<void> {
    this.#request?.abort();
    this.#request = new AbortController();
    const { signal } = this.#request;
    this.#sinceAsked = 0;
    const hasAnswered = await this.ask(signal);
    if (signal.aborted) return;
    this.#request = null;
    if (hasAnswered) this.heard();
  }
}
