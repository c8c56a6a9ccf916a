<!-- Adds recipients of alerts within the first run, and switches mails on. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Notifications } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { refresh } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import { sessions } from '../../../state/session.svelte';
  import Field from '../../../components/Field.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import { readRecipients } from '../../mail/mail';

  const texts = words.setup.mail;
  const sending = new Sending();
  let typed = $state(sessions.me?.user?.email ?? '');

  async function add(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    const added = readRecipients(typed);
    if (sending.busy) return;
    if (added.length === 0) return sending.refuse('recipients', texts.addressMissing);
    const written = await sending.run(async () => {
      const { recipients } = await api.get<Notifications>('/notifications');
      return api.write('PUT', '/notifications', {
        enabled: true,
        recipients: [...new Set([...recipients, ...added])],
      });
    });
    if (written !== null) await refresh();
  }
</script>

<form onsubmit={add} novalidate>
  <Field
    name="recipients"
    inputmode="email"
    autocapitalize="off"
    label={texts.address}
    {sending}
    bind:value={typed}
  />
  <button type="submit" class="button" aria-disabled={sending.busy}>{texts.addRecipient}</button>
</form>
<p role="alert"><ErrorMessage text={safeText(sending.message)} /></p>

<style>
  form {
    display: flex;
    flex-wrap: wrap;
    align-items: end;
    gap: 8px;
    margin-top: 8px;
  }

  form > :global(div) {
    flex: 0 1 360px;
  }

  p {
    color: var(--bad);
  }
</style>
