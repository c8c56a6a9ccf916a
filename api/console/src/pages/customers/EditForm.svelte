<!-- A customer's display name, contact and note. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import LinesField from '../../components/LinesField.svelte';
  import type { Quotas } from '../compute/dto';
  import { announceDone } from '../compute/writes';
  import { differences } from '../failover/safety/settings';

  const { customer, onclose }: { customer: Quotas; onclose: () => void } = $props();

  const texts = words.customers;
  const sending = new Sending();
  const { name, display_name, contact, note } = untrack(() => customer);
  const before = { display_name: display_name ?? '', contact: contact ?? '', note: note ?? '' };
  const draft = $state({ ...before });

  async function send(): Promise<void> {
    const change = differences(before, draft);
    if (Object.keys(change).length === 0) return onclose();
    if ((await sending.run(() => api.write('PATCH', `/partitions/${name}`, change))) === null) return;
    announceDone(name, words.compute.saved(name));
    onclose();
  }
</script>

<DialogForm
  title={words.compute.named(words.compute.edit, name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field
    name="display_name"
    label={texts.displayName}
    hint={texts.displayNameHint(name)}
    {sending}
    bind:value={draft.display_name}
  />
  <Field name="contact" label={texts.contact} hint={texts.contactHint} {sending} bind:value={draft.contact} />
  <div class="note">
    <LinesField
      name="note"
      label={texts.note}
      hint={texts.reasonHint}
      rows={5}
      {sending}
      bind:value={draft.note}
    />
  </div>
</DialogForm>

<style>
  .note :global(textarea) {
    font: inherit;
  }
</style>
