<!-- Gives root of a running server a new password. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import type { Server } from '../../compute/dto';
  import { announceDone } from '../../compute/writes';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const texts = words.guest.password;
  const sending = new Sending();
  let password = $state('');

  async function request(): Promise<void> {
    await api.write('PUT', `/vps/${server.id}/root-password`, { root_password: password });
    announceDone(server.name, texts.done(server.name));
  }

  async function send(): Promise<void> {
    if ((await sending.run(request)) !== null) onclose();
  }
</script>

<DialogForm
  title={texts.title(server.name)}
  submit={texts.set}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  {#if server.engine === 'qemu'}<p>{words.guest.needsAgent}</p>{/if}
  <Field
    name="root_password"
    type="password"
    autocomplete="new-password"
    label={words.servers.password}
    {sending}
    bind:value={password}
  />
</DialogForm>
