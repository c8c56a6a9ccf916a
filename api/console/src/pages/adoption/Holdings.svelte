<!-- The servers whose data lies in a pool, and the buttons that adopt them. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import Act from '../../components/Act.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import type { Holding, HostStorage } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
  import { size } from '../compute/units';
  import { Later } from '../dashboard/later.svelte';
  import HoldingForm from './HoldingForm.svelte';

  const { host, pool }: { host: HostStorage['host']; pool: string } = $props();

  /** The host reads the whole pool for each answer. */
  const IDLE_MS = 60_000;
  const say = words.adoption;
  const shared = words.compute;
  const path = $derived(`/storage/pools/${encodeURIComponent(pool)}/holdings`);
  const holdings = new Polled<Page<Holding>>(() => path + api.query({ host: host.id }), { idleMs: IDLE_MS });
  $effect(() => holdings.follow());

  const title = $derived(say.contentsOf(pool, host.name));
  const networkForm = new Later(() => import('../storage/NetworkForm.svelte'));
  let adopting = $state.raw<Holding | null>(null);
  let network = $state.raw<Holding['networks'][number] | null>(null);
  $effect(() => {
    if (network !== null) void networkForm.load();
  });
</script>

<Section {title}>
  <Loading of={holdings} />
  {#if holdings.value?.total === 0}
    <Nothing text={say.empty} />
  {:else if holdings.value !== null}
    <table class="rows" aria-label={title}>
      <thead>
        <tr>
          <th>{shared.server}</th><th>{shared.state}</th><th>{say.networks}</th><th>{say.copies}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each holdings.value.items as held (held.id)}
          {@const isNew = held.has_volume && !held.known}
          <tr>
            <th scope="row" class="wide">
              {#if held.known}<a href="/servers/{held.id}"><strong>{held.name}</strong></a>{:else}<strong>
                  <bdi>{held.name}</bdi>
                </strong>{/if}
              <div class="dim small">
                {shared.engines[held.engine === 'qemu' ? 'qemu' : 'lxc']}, {held.described
                  ? size(held.memory_bytes)
                  : say.undescribed}
              </div>
            </th>
            <td class="wide">{say.states[held.known ? 'known' : isNew ? 'new' : 'copies']}</td>
            <td class="wide">
              {#each held.networks as own, place (place)}
                <div>
                  {own.name} <span class="dim tabular">{own.range}</span>
                  {#if isNew && !own.exists}<span class="small warn">{say.missing}</span>
                    <Act kind="small" onclick={() => (network = own)}>{say.addNetwork(own.name)}</Act>{/if}
                </div>
              {/each}
            </td>
            <td class="wide" class:dim={held.new_copies === 0} data-label={say.copies}>
              {say.newSnapshots(held.new_copies)}
            </td>
            <td class="act wide">
              {#if isNew || held.has_old_volume || held.new_copies > 0}<Act
                  kind="small"
                  label={shared.named(say.adopt, held.name)}
                  onclick={() => (adopting = held)}
                >
                  {say.adopt}
                </Act>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</Section>

{#if adopting !== null}<HoldingForm
    held={adopting}
    path="{path}/{adopting.id}"
    host={host.id}
    onclose={() => (adopting = null)}
  />{/if}
{#if network !== null && networkForm.Component !== null}<networkForm.Component
    proposal={network}
    onclose={() => (network = null)}
  />{/if}

<style>
  .warn {
    color: var(--warn-text);
  }
</style>
