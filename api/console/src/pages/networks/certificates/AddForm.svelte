<!-- A further name for a server or for the console. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import { may } from '../../../state/session.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import { announceDone } from '../../compute/writes';

  const { onclose }: { onclose: () => void } = $props();

  const texts = words.certificates;
  const sending = new Sending();
  const draft = $state({ name: '', isForConsole: false, server: '' });

  async function send(): Promise<void> {
    await api.write('POST', '/certificates', {
      name: draft.name,
      vps: draft.isForConsole ? undefined : draft.server.trim(),
    });
    announceDone(draft.name, texts.ordered(draft.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.add}
  submit={words.compute.add}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={() => sending.run(send)}
  {onclose}
>
  <Field
    name="name"
    autocapitalize="off"
    first
    label={texts.name}
    hint={texts.nameHint}
    {sending}
    bind:value={draft.name}
  />
  {#if may('settings.edit')}
    <Select label={texts.owner} bind:value={draft.isForConsole}>
      <option value={false}>{texts.server}</option><option value={true}>{texts.console}</option>
    </Select>
  {/if}
  {#if !draft.isForConsole}<Field
      name="vps"
      autocapitalize="off"
      label={texts.serverName}
      {sending}
      bind:value={draft.server}
    />{/if}
</DialogForm>
