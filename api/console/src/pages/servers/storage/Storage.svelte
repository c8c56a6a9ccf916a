<!-- The memory and the pools of the hosts. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Page } from '../../../lib/dto';
  import { showsPast } from '../../../state/past.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { HostStorage } from '../../compute/dto';
  import { lazyWithTexts } from '../guest/lazy';
  import HostPools from './HostPools.svelte';
  import Memory from './Memory.svelte';

  const storage = new Polled<Page<HostStorage>>(() => '/storage');
  $effect(() => storage.follow());

  const all = $derived(storage.value?.items ?? []);
  /** An alert leads to the pools of one host. */
  const chosen = $derived(all.find(({ host }) => host.id === route.params.get('host')));
  const pool = $derived(chosen?.pools.find(({ name }) => name === route.params.get('pool'))?.name);
  const poolServers = lazyWithTexts(() => import('../adoption/PoolServers.svelte'), 'adoption');
  $effect(() => {
    if (pool !== undefined) void poolServers.load();
  });
</script>

<PageHeader title={words.titles.storage} />

{#if chosen !== undefined}
  <Loading resource={storage} />
  <HostPools row={chosen} />
  {#if pool !== undefined && !showsPast() && poolServers.Component !== null}<poolServers.Component
      host={chosen.host}
      {pool}
    />{/if}
  <p><a href="/storage">{words.storage.showAll}</a></p>
{:else}
  <Memory />
  <Loading resource={storage} />
  {#each all as row (row.host.id)}<HostPools {row} />{/each}
{/if}
