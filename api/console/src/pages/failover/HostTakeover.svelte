<!-- The button of an alert that takes over a host's servers, while it still has some. -->
<script lang="ts">
  import { words } from '../../words';
  import { Polled } from '../../state/polled.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import type { HostServers, Server } from '../compute/dto';
  import HostTakeoverForm from './HostTakeoverForm.svelte';

  const { host }: { host: Server['host'] } = $props();

  const hostServers = new Polled<HostServers>(() => `/hosts/${host.id}/servers`);
  $effect(() => hostServers.follow());

  let isFormOpen = $state(false);
</script>

{#if hostServers.value?.here !== 0}<ActionButton kind="main" onclick={() => (isFormOpen = true)}>
    {words.failover.takeOverAll}
  </ActionButton>{/if}
{#if isFormOpen}<HostTakeoverForm {host} onclose={() => (isFormOpen = false)} />{/if}
