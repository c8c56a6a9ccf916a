<!-- The servers whose data lies in a pool, and the buttons that adopt them. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import type { PoolServer, HostStorage } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { size } from '../../compute/units';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import AdoptServerForm from './AdoptServerForm.svelte';

  const { host, pool }: { host: HostStorage['host']; pool: string } = $props();

  /** The host reads the whole pool for each answer. */
  const IDLE_MS = 60_000;
  const texts = words.adoption;
  const computeTexts = words.compute;
  const path = $derived(`/storage/pools/${encodeURIComponent(pool)}/holdings`);
  const poolServers = new Polled<Page<PoolServer>>(() => path + api.query({ host: host.id }), {
    idleMs: IDLE_MS,
  });
  $effect(() => poolServers.follow());

  const title = $derived(texts.contentsOf(pool, host.name));
  const networkForm = new Lazy(() => import('../../networks/NetworkForm.svelte'));
  let adopting = $state.raw<PoolServer | null>(null);
  let network = $state.raw<PoolServer['networks'][number] | null>(null);
  $effect(() => {
    if (network !== null) void networkForm.load();
  });
</script>

<Section {title}>
  <Loading resource={poolServers} />
  {#if poolServers.value?.total === 0}
    <EmptyState text={texts.empty} />
  {:else if poolServers.value !== null}
    <table class="rows" aria-label={title}>
      <thead>
        <tr>
          <th>{computeTexts.server}</th><th>{computeTexts.state}</th><th>{texts.networks}</th><th>
            {texts.copies}
          </th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each poolServers.value.items as server (server.id)}
          {@const isNew = server.has_volume && !server.known}
          <tr>
            <th scope="row" class="wide">
              {#if server.known}<a href="/servers/{server.id}">
                  <strong>{server.name}</strong>
                </a>{:else}<strong>
                  <bdi>{server.name}</bdi>
                </strong>{/if}
              <div class="dim small">
                {computeTexts.engines[server.engine === 'qemu' ? 'qemu' : 'lxc']}, {server.described
                  ? size(server.memory_bytes)
                  : texts.undescribed}
              </div>
            </th>
            <td class="wide">{texts.states[server.known ? 'known' : isNew ? 'new' : 'copies']}</td>
            <td class="wide">
              {#each server.networks as poolNetwork, index (index)}
                <div>
                  {poolNetwork.name} <span class="dim tabular">{poolNetwork.range}</span>
                  {#if isNew && !poolNetwork.exists}<span class="small warn">{texts.missing}</span>
                    <ActionButton kind="small" onclick={() => (network = poolNetwork)}>
                      {texts.addNetwork(poolNetwork.name)}
                    </ActionButton>{/if}
                </div>
              {/each}
            </td>
            <td class="wide" class:dim={server.new_copies === 0} data-label={texts.copies}>
              {texts.newSnapshots(server.new_copies)}
            </td>
            <td class="act wide">
              {#if isNew || server.has_old_volume || server.new_copies > 0}<ActionButton
                  kind="small"
                  label={computeTexts.named(texts.adopt, server.name)}
                  onclick={() => (adopting = server)}
                >
                  {texts.adopt}
                </ActionButton>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</Section>

{#if adopting !== null}<AdoptServerForm
    server={adopting}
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
