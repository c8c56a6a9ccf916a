/** A component in a file of its own, fetched after the part of the page that must work first. */

import { live } from '../../../state/live.svelte';

export class Lazy<Kind> {
  Component = $state.raw<Kind | null>(null);

  constructor(readonly fetch: () => Promise<{ default: Kind }>) {}

  async load(): Promise<void> {
    if (this.Component !== null) return;
    try {
      this.Component = (await this.fetch()).default;
    } catch {
      // The host has a newer console, which lacks this file.
      live.outdated = true;
    }
  }
}
