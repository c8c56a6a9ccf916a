<!-- Gives root of a running server a new password. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Vps } from '../compute/dto';
  import { done } from '../compute/writes';

  const { vps, onclose }: { vps: Vps; onclose: () => void } = $props();

  const say = words.guest.password;
  const sending = new Sending();
  let password = $state('');

  async function request(): Promise<void> {
    await api.write('PUT', `/vps/${vps.id}/root-password`, { root_password: password });
    done(vps.name, say.done(vps.name));
  }

  async function send(): Promise<void> {
    if ((await sending.run(request)) !== null) onclose();
  }
</script>

<DialogForm
  title={say.title(vps.name)}
  submit={say.set}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  {#if vps.engine === 'qemu'}<p>{words.guest.needsAgent}</p>{/if}
  <Field
    name="root_password"
    type="password"
    autocomplete="new-password"
    label={words.vps.password}
    {sending}
    bind:value={password}
  />
</DialogForm>
