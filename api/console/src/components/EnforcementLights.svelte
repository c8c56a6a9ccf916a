<!-- The hosts that enforce a block: one lamp for each host, and their number. -->
<script lang="ts">
  import { words } from '../words';
  import { enforcedOn } from '../lib/cluster';
  import type { Block } from '../lib/dto';
  import { hosts } from '../state/cluster.svelte';

  const { block }: { block: Block } = $props();

  const on = $derived(new Set(enforcedOn(block, hosts.cluster)));
  const allHosts = $derived(hosts.cluster?.hosts ?? []);
  const names = $derived(allHosts.filter((host) => on.has(host.id)).map((host) => host.name));
</script>

<span class="lamps" title={words.blocks.onHostsTitle(names.join(', '))}>
  <svg width={allHosts.length * 8} height="10" viewBox="0 0 {allHosts.length * 8} 10" aria-hidden="true">
    {#each allHosts as host, index (host.id)}
      <rect class:lit={on.has(host.id)} x={index * 8 + 0.5} y="0.5" width="5" height="9" rx="1" />
    {/each}
  </svg>
  <span class="tabular nowrap">{words.blocks.onHosts(on.size, Math.max(allHosts.length, on.size))}</span>
</span>

<style>
  .lamps {
    display: inline-flex;
    align-items: center;
    gap: 6px;
  }

  svg {
    flex: none;
  }

  rect {
    fill: none;
    stroke: var(--line-strong);
    transition: fill 150ms;
  }

  .lit {
    fill: var(--accent);
    stroke: var(--accent);
  }
</style>
