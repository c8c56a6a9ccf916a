/** Short messages with at most one action. */

export interface Toast {
  id: number;
  text: string;
  tone: 'plain' | 'bad';
  /** The address that the message is about. A newer message about the same address replaces it. */
  about: string;
  action: { label: string; run: () => void } | null;
  /** Milliseconds until it disappears; paused while it has the pointer or the focus. */
  left: number;
}

const LIFE_MS = 8000;
const TICK_MS = 250;
/** More messages would cover the page, so the oldest is removed. */
const MAX_TOASTS = 4;

class Toasts {
  items = $state<Toast[]>([]);
  held = $state(false);
  #next = 1;

  constructor() {
    setInterval(() => this.#tick(), TICK_MS);
  }

  show(about: string, text: string, action: Toast['action'] = null): void {
    this.#add({ id: this.#next++, text, tone: 'plain', about, action, left: LIFE_MS });
  }

  complain(about: string, text: string): void {
    this.#add({ id: this.#next++, text, tone: 'bad', about, action: null, left: LIFE_MS });
  }

  drop(id: number): void {
    this.items = this.items.filter((toast) => toast.id !== id);
    if (this.items.length === 0) this.held = false;
  }

  #add(toast: Toast): void {
    this.items = [...this.items.filter((shown) => shown.about !== toast.about), toast].slice(-MAX_TOASTS);
  }

  #tick(): void {
    if (this.held || this.items.length === 0) return;
    for (const toast of this.items) toast.left -= TICK_MS;
    if (this.items.some((toast) => toast.left <= 0))
      this.items = this.items.filter((toast) => toast.left > 0);
  }
}

export const toasts = new Toasts();
