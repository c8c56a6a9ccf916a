<!-- The buttons that edit, suspend, resume and remove a customer. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { route } from '../../state/route.svelte';
  import { Sending } from '../../state/sending.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import MoreMenu from '../../components/MoreMenu.svelte';
  import type { Quotas } from '../compute/dto';
  import { runAction, announceDone } from '../compute/writes';
  import EditForm from './EditForm.svelte';
  import { remove } from './removal';

  const { customer }: { customer: Quotas } = $props();

  const texts = words.customers;
  const sending = new Sending();
  const name = $derived(customer.name);
  let isEditing = $state(false);
  let reason = $state<string | null>(null);

  async function suspend(): Promise<void> {
    if ((await sending.run(() => api.write('POST', `/partitions/${name}/suspend`, { reason }))) === null)
      return;
    announceDone(name, texts.suspended(name));
    reason = null;
  }
</script>

{#if customer.state === 'suspended'}<ActionButton
    kind="main"
    onclick={() =>
      runAction(name, texts.resumed(name), () => api.write('POST', `/partitions/${name}/resume`))}
  >
    {texts.resume}
  </ActionButton>{/if}
{#if customer.state !== 'removing'}
  <ActionButton label={words.compute.named(words.compute.edit, name)} onclick={() => (isEditing = true)}>
    {words.compute.edit}
  </ActionButton>
  <MoreMenu label={words.compute.menu(name)} inHead>
    {#if customer.state === 'active'}<ActionButton kind="item" onclick={() => (reason = '')}>
        {texts.suspend}
      </ActionButton>{/if}
    <ActionButton
      kind="item"
      label={words.access.removeNamed(name)}
      onclick={async () => (await remove(name)) && route.go('/customers')}
    >
      {words.access.remove}
    </ActionButton>
  </MoreMenu>
{/if}

{#if isEditing}<EditForm {customer} onclose={() => (isEditing = false)} />{/if}

{#if reason !== null}
  <DialogForm
    title={words.compute.named(texts.suspend, name)}
    submit={texts.suspend}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={suspend}
    onclose={() => (reason = null)}
  >
    <p>{texts.suspendHelp}</p>
    <Field name="reason" label={texts.reason} hint={texts.reasonHint} {sending} bind:value={reason} />
  </DialogForm>
{/if}
