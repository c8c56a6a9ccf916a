<!-- The account with which a server's test calls are made. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { TestCalls, Server } from '../../compute/dto';
  import { announceDone } from '../../compute/writes';

  const { server, before, onclose }: { server: Server; before: TestCalls; onclose: () => void } = $props();

  const texts = words.service.testCall;
  const sending = new Sending();
  const { mode, account, echo_number: echo } = untrack(() => before);
  const draft = $state({ mode, account: account ?? '', password: '', echo_number: echo ?? '' });

  async function send(): Promise<void> {
    const body = draft.mode === 'account' ? draft : { mode: draft.mode };
    if ((await sending.run(() => api.write('PUT', `/vps/${server.id}/test-call`, body))) === null) return;
    announceDone(server.name, words.compute.saved(server.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.accountOf(server.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Select label={texts.mode} bind:value={draft.mode}>
    {#each Object.entries(texts.modes) as [name, text] (name)}<option value={name}>{text}</option>{/each}
  </Select>
  {#if draft.mode === 'account'}
    <Field
      name="account"
      autocapitalize="off"
      label={texts.account}
      hint={texts.accountHint}
      {sending}
      bind:value={draft.account}
    />
    <Field
      name="password"
      type="password"
      autocomplete="new-password"
      label={texts.password}
      {sending}
      bind:value={draft.password}
    />
    <Field
      name="echo_number"
      label={texts.echo}
      hint={texts.echoHint}
      {sending}
      bind:value={draft.echo_number}
    />
  {/if}
</DialogForm>
