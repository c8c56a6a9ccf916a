/** The feeds that the cluster subscribes to. Each change can be undone, or needs confirmation. */

import type { components } from '$openapi';
import * as api from '../../../lib/api';
import type { Page, Written } from '../../../lib/dto';
import { attempt } from '../../../state/attempt';
import { questions } from '../../../state/questions.svelte';
import { Resource } from '../../../state/resource.svelte';
import { toasts } from '../../../state/toasts.svelte';
import { words } from '../../../words';

type Answer = components['schemas']['Feed'];
/** Only the rule account-fraud has the fourth mode. */
export type Mode = Exclude<Answer['mode'], 'stop-new'>;
export type Feed = Omit<Answer, 'mode'> & { mode: Mode };
/** What a user decides about a feed. */
export type Subscription = Pick<Feed, 'name' | 'url' | 'lasts_seconds' | 'mode'>;

export const MODES: readonly Mode[] = ['enforce', 'observe', 'off'];
/** Downloads end without an event. */
const EVERY_MS = 5000;
/** Replaces the secret part of a URL, which the API never returns. */
const SEALED_REST = '/***';

export class Subscriptions extends Resource<Page<Feed>> {
  constructor() {
    super(() => '/feeds', { every: EVERY_MS });
  }

  /**
   * Returns whether it worked, and shows the reason if not. `before` is the subscription that it
   * replaces.
   */
  async subscribe(draft: Subscription, before: Subscription | null): Promise<boolean> {
    const { name, url, lasts_seconds, mode } = draft;
    const done = await attempt(name, () =>
      api.write<Written>('POST', '/feeds', { name, url, lasts_seconds, mode }),
    );
    // The list is reloaded after a refusal too, so that it shows the mode that is in force.
    await this.load();
    if (done === null) return false;
    const run = () => void (before === null ? this.unsubscribe(draft) : this.subscribe(before, draft));
    const text = before === null ? words.feeds.subscribed(name) : words.feeds.changed(name);
    toasts.show(name, text, { label: words.addressMenu.undo, run });
    return true;
  }

  async unsubscribe(from: Subscription): Promise<void> {
    const texts = words.feeds;
    const canUndo = !from.url.endsWith(SEALED_REST);
    const question = {
      title: texts.unsubscribeNamed(from.name),
      text: texts.erasesUrl,
      yes: texts.unsubscribe,
    };
    if (!canUndo && !(await questions.ask(question))) return;
    const done = await attempt(from.name, () => api.write<Written>('DELETE', pathOf(from.name)));
    if (done === null) return;
    const undo = { label: words.addressMenu.undo, run: () => void this.subscribe(from, null) };
    if (canUndo) toasts.show(from.name, texts.unsubscribed(from.name), undo);
    else toasts.show(from.name, texts.unsubscribed(from.name));
    await this.load();
  }

  async refresh(name: string): Promise<void> {
    const done = await attempt(name, () => api.write<Written>('POST', `${pathOf(name)}/refresh`));
    if (done !== null) toasts.show(name, words.feeds.refreshing(name));
  }
}

function pathOf(name: string): string {
  return `/feeds/${encodeURIComponent(name)}`;
}
