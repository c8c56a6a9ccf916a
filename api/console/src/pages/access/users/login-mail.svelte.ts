/** Mails log-in details to users, if the cluster has a mail server. */

import type { components } from '$openapi';
import { words } from '../../../words';
import * as api from '../../../lib/api';
import type { Notifications, UserWritten } from '../../../lib/dto';
import { Problem } from '../../../lib/problem';
import { sentence, safeText } from '../../../lib/text';
import { Resource } from '../../../state/resource.svelte';
import { may } from '../../../state/session.svelte';

export interface Order {
  of: UserWritten;
  state: 'sending' | 'queued' | 'failed';
  text: string;
}

export class LoginMail {
  /** The last mail that was asked for. */
  order = $state.raw<Order | null>(null);
  #source = new Resource<Notifications | components['schemas']['MailChoiceShown']>(() =>
    may('sip.read') ? '/notifications' : '/me/notifications',
  );

  /** Finds out whether there is a mail server. Call it in an `$effect`. */
  follow(): (() => void) | undefined {
    return may('user.edit') ? this.#source.follow() : undefined;
  }

  get isKnown(): boolean {
    return this.#source.value !== null || this.#source.problem !== null;
  }

  get isPossible(): boolean {
    return this.#source.value?.has_mail_server ?? false;
  }

  async send(written: UserWritten): Promise<Order> {
    const texts = words.users.mail;
    let order: Order = { of: written, state: 'queued', text: texts.queued(safeText(written.user.email)) };
    this.order = { of: written, state: 'sending', text: '' };
    try {
      await api.write('POST', `/users/${written.user.id}/login-mail`, { link: written.link?.path ?? null });
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      order = { of: written, state: 'failed', text: texts.failed(sentence(problem.message)) };
    }
    if (this.order?.of === written) this.order = order;
    return order;
  }
}
