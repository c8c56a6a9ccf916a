<!-- How a server is checked, and whether it restarts when it stays silent. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import { may } from '../../../state/session.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { Server } from '../../compute/dto';
  import { refuse, whole } from '../../compute/fields';
  import { announceDone } from '../../compute/writes';
  import { readCheck } from './check';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const texts = words.service;
  const sending = new Sending();
  const before = untrack(() => server);
  const { kind, value } = readCheck(before.check);
  const draft = $state({
    kind,
    port: kind === 'sip' ? value : '5060',
    command: kind === 'command' ? value : '',
    restarts: before.restart_when_silent,
  });
  const hasCommand = kind === 'command' || (before.engine === 'lxc' && may('vps.enter'));
  const kinds = Object.entries(texts.checks).filter(([name]) => name !== 'command' || hasCommand);

  function draftCheck(): string {
    if (draft.kind === 'sip') return `sip:${whole('check', draft.port, 1, 65_535)}`;
    return draft.kind === 'command'
      ? `command:${draft.command.trim() || refuse('check', texts.noCommand)}`
      : draft.kind;
  }

  /** Returns only what differs, so that another user's change of the rest stays. */
  function changes() {
    const check = draftCheck();
    return {
      ...(check !== before.check && { check }),
      ...(draft.restarts !== before.restart_when_silent && { restart_when_silent: draft.restarts }),
    };
  }

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('PATCH', `/vps/${server.id}`, changes()))) === null) return;
    announceDone(server.name, words.compute.saved(server.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.checkOf(server.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Select label={texts.check} hint={texts.checkHint} bind:value={draft.kind}>
    {#each kinds as [name, text] (name)}<option value={name}>{text}</option>{/each}
  </Select>
  {#if draft.kind === 'sip'}<Field
      name="check"
      inputmode="numeric"
      label={texts.port}
      {sending}
      bind:value={draft.port}
    />{/if}
  {#if draft.kind === 'command'}<Field
      name="check"
      autocapitalize="off"
      label={texts.command}
      hint={texts.commandHint}
      {sending}
      bind:value={draft.command}
    />{/if}
  {#if draft.kind !== 'off'}<Checkbox label={texts.restartWhenSilent} bind:checked={draft.restarts} />{/if}
</DialogForm>
