<!-- What servers need: networks, images, and memory and pools on the hosts. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { HostStorage } from '../compute/dto';
  import HostPools from './HostPools.svelte';
  import Images from './Images.svelte';
  import Memory from './Memory.svelte';
  import Networks from './Networks.svelte';

  const storage = new Polled<Page<HostStorage>>(() => (may('host.read') ? '/storage' : null));
  $effect(() => storage.follow());
</script>

<Head title={words.titles.storage} about={route.at === null ? '' : words.compute.onlyNow} />

<Networks />
<Images hosts={storage.value?.items ?? []} />
{#if may('host.read')}
  <Memory />
  <Loading of={storage} />
  {#each storage.value?.items ?? [] as row (row.host.id)}<HostPools {row} />{/each}
{/if}
