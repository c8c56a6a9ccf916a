<!-- The link with which a user sets a password, if the answer has one. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { UserWritten } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import ShownOnce from '../../../components/ShownOnce.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import type { LoginMail } from './login-mail.svelte';

  const { written, mail, onclose }: { written: UserWritten | null; mail: LoginMail; onclose: () => void } =
    $props();

  const order = $derived(mail.order?.of === written ? mail.order : null);
</script>

{#if written?.link}
  <ShownOnce
    title={words.users.link(safeText(written.user.email))}
    secret={location.origin + written.link.path}
    {onclose}
  >
    <p>{words.users.linkHelp(shortTime(written.link.expires_at, clock.now))}</p>
    {#if mail.isPossible && written.user.status === 'active'}
      <div class="mail">
        <ActionButton
          kind="small"
          refused={order !== null && order.state !== 'failed' ? order.text : null}
          onclick={() => mail.send(written)}
        >
          {words.users.mail.send}
        </ActionButton>
        <p role="status" data-state={order?.state}><ErrorMessage text={order?.text ?? ''} /></p>
      </div>
    {/if}
  </ShownOnce>
{/if}

<style>
  .mail {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px 12px;
  }

  [data-state='queued'] {
    color: var(--good);
  }

  [data-state='failed'] {
    color: var(--bad);
  }
</style>
