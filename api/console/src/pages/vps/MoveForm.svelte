<!-- Moves a server to another host. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { hosts } from '../../state/cluster.svelte';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import type { Started, Vps } from '../compute/dto';
  import { began } from '../compute/writes';

  const { vps, onclose }: { vps: Vps; onclose: () => void } = $props();

  const say = words.vps;
  const sending = new Sending();
  const others = (hosts.cluster?.hosts ?? []).filter(({ id }) => id !== vps.host.id).map(({ name }) => name);
  let to = $state(others[0] ?? '');

  async function send(): Promise<void> {
    const started = await sending.run(() => api.write<Started>('POST', `/vps/${vps.id}/move`, { to: to.trim() }));
    if (started === null) return;
    began(vps.name, 'move', started);
    onclose();
  }
</script>

<DialogForm title={words.compute.named(say.move, vps.name)} submit={say.move} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  <p>{say.moveMore}</p>
  {#if others.length > 0}
    <Select label={words.compute.toHost} bind:value={to}>{#each others as name (name)}<option>{name}</option>{/each}</Select>
  {:else}
    <!-- Not every user may list the hosts. -->
    <Field name="to" autocapitalize="off" label={words.compute.toHost} {sending} bind:value={to} />
  {/if}
</DialogForm>
