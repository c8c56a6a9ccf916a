<!-- The rules in which a server differs from the cluster. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Server } from '../compute/dto';
  import { whole } from '../compute/fields';
  import { announceDone } from '../compute/writes';
  import { modesOf } from '../protection/firewall/settings';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const texts = words.servers;
  const sending = new Sending();
  const modes = $state<Record<string, string>>(
    untrack(() =>
      Object.fromEntries(Object.keys(words.rules).map((rule) => [rule, server.rules[rule] ?? ''])),
    ),
  );
  let limit = $state(untrack(() => String(server.bad_registrations_per_minute ?? '')));

  const protection = () => ({
    rules: Object.fromEntries(Object.entries(modes).filter(([, mode]) => mode !== '')),
    bad_registrations_per_minute: limit.trim() === '' ? null : whole('limit', limit, 1, 10_000),
  });

  async function send(): Promise<void> {
    if (
      (await sending.run(() => api.write('PATCH', `/vps/${server.id}`, { protection: protection() }))) ===
      null
    )
      return;
    announceDone(server.name, words.compute.saved(server.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.rulesOf(server.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field
    name="limit"
    inputmode="numeric"
    label={texts.badRegistrations}
    placeholder={texts.asCluster}
    {sending}
    bind:value={limit}
  />
  <div class="rules">
    {#each Object.entries(words.rules) as [rule, text] (rule)}
      <span>{text}</span>
      <select class="field" aria-label={text} bind:value={modes[rule]}>
        <option value="">{texts.asCluster}</option>
        {#each modesOf(rule) as mode (mode)}<option value={mode}>{texts.modes[mode]}</option>{/each}
      </select>
    {/each}
  </div>
</DialogForm>

<style>
  .rules {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: center;
    gap: 4px 12px;
    max-height: 45vh;
    overflow-y: auto;
  }
</style>
