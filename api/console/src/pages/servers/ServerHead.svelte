<!-- The head of a server's page: its state, whose it is, where it is, and its actions. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Alert } from '../../lib/dto';
  import { isProvider, may } from '../../state/session.svelte';
  import type { Server } from '../compute/dto';
  import Actions from './Actions.svelte';
  import Owner from './Owner.svelte';
  import Power from './Power.svelte';

  /**
   * `server` is null until it arrives. The heading stays the same element, since it has the focus.
   */
  const { server, alerts }: { server: Server | null; alerts: readonly Alert[] } = $props();

  const title = $derived(server?.name ?? words.compute.server);
</script>

<svelte:head><title>{words.pageTitle(title)}</title></svelte:head>

<div class="head">
  <h1 tabindex="-1">{title}</h1>
  {#if server !== null}
    <div class="actions"><Actions {server} /></div>
    <div class="facts">
      <strong><Power {server} {alerts} /></strong>
      {#if isProvider()}<span><span class="dim">{words.servers.customer}</span> <Owner {server} /></span>{/if}
      <span class:mono={server.address !== null}>{server.address ?? words.servers.isolated}</span>
      {#if may('host.read')}<span>
          <span class="dim">{words.compute.host}</span>
          <a href="/hosts/{server.host.name}">{server.host.name}</a>
        </span>{/if}
    </div>
  {/if}
</div>

<style>
  .head {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: center;
    gap: 4px 14px;
    padding-block: 2px 10px;
    border-bottom: 1px solid var(--line);
    overflow-wrap: anywhere;
  }

  .actions {
    display: flex;
    gap: 8px;
  }

  .facts {
    grid-column: 1 / -1;
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 4px 20px;
  }
</style>
