<!-- Starts one action for many servers, and opens its progress. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { isResponding } from '../../lib/cluster';
  import { hosts } from '../../state/cluster.svelte';
  import { refresh } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { Sending } from '../../state/sending.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import type { Batch, Server, ServerName } from '../compute/dto';
  import { given } from '../compute/fields';
  import { DEFAULT_DEADLINE, whenIdle } from '../compute/spans';
  import WhenIdle from '../compute/WhenIdle.svelte';
  import Warnings from '../failover/Warnings.svelte';

  interface Props {
    action: Batch['action'];
    servers: readonly ServerName[];
    /** The servers that go to another host. */
    moved: readonly Server[];
    onstarted: () => void;
    onclose: () => void;
  }

  const { action, servers, moved, onstarted, onclose }: Props = $props();

  const MAX_NAMES = 8;
  const texts = words.batches;
  const sending = new Sending();
  let to = $state('');
  const waits = untrack(() => action === 'move' || action === 'restart');
  let deadline = $state<string | null>(waits ? DEFAULT_DEADLINE : null);
  let packages = $state(true);
  let line = $state('');
  let atOnce = $state('4');

  const names = $derived(
    servers
      .slice(0, MAX_NAMES)
      .map(({ name }) => name)
      .join(', '),
  );
  const targets = $derived(
    (hosts.cluster?.hosts ?? []).filter(
      (host) => isResponding(host) && !host.draining && moved.some((server) => server.host.id !== host.id),
    ),
  );

  async function send(): Promise<void> {
    const server = servers.map(({ id }) => id);
    const work = packages ? { packages } : { command: ['/bin/sh', '-c', line] };
    const update = action === 'update' && { ...work, at_once: Number(atOnce) };
    const batch = await sending.run(() =>
      api.write<Batch>('POST', '/vps-batches', {
        action,
        vps: server,
        to: given(to),
        ...whenIdle(deadline),
        ...update,
      }),
    );
    if (batch === null) return;
    route.filter({ page: route.params.get('page'), batch: batch.id });
    onstarted();
    onclose();
    await refresh();
  }
</script>

<DialogForm
  title={texts.titles[action](servers.length)}
  submit={texts.buttons[action]}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>
    <strong>{names} {servers.length > MAX_NAMES ? texts.andMore(servers.length - MAX_NAMES) : ''}</strong>
  </p>
  <p>{texts.effects[action]}</p>
  {#if action === 'move'}
    <Warnings servers={moved} />
    <Select label={words.compute.toHost} bind:value={to}>
      <option value="">{texts.anyHost}</option>
      {#each targets as { id, name } (id)}<option>{name}</option>{/each}
    </Select>
  {/if}
  {#if action === 'update'}
    <Checkbox label={texts.packages} bind:checked={packages} />
    {#if packages}
      <p class="dim small">{texts.packagesHint}</p>
    {:else}
      <Field
        name="command"
        autocapitalize="off"
        label={texts.command}
        hint={texts.commandHint}
        required
        {sending}
        bind:value={line}
      />
    {/if}
    <Field
      name="at_once"
      inputmode="numeric"
      label={texts.atOnce}
      hint={texts.atOnceHint}
      required
      {sending}
      bind:value={atOnce}
    />
  {/if}
  {#if ['move', 'stop', 'restart'].includes(action)}<WhenIdle {sending} bind:deadline />{/if}
</DialogForm>
