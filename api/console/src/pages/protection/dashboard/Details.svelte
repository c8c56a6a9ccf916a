<!-- Where attacks come from, what they hit, and the latest ones. -->
<script lang="ts">
  import type { Host, Summary } from '../../../lib/dto';
  import type { Between } from '../../../lib/range';
  import { route } from '../../../state/route.svelte';
  import LatestAttacks from '../../../components/LatestAttacks.svelte';
  import LatestBlocks from '../../../components/LatestBlocks.svelte';
  import Protection from '../../../components/Protection.svelte';
  import Countries from './Countries.svelte';
  import Endpoints from './Endpoints.svelte';

  interface Props {
    /** It is null if it could not be loaded, since the other parts do not need it. */
    summary: Summary | null;
    blocked: number;
    bounds: () => Between;
    hosts: readonly Host[];
  }

  const { summary, blocked, bounds, hosts }: Props = $props();

  /** Tests, like the state of the hosts, are only known of the present. */
  const isTested = $derived(route.at === null && hosts.some((host) => host.protection.length > 0));
</script>

<Countries {bounds} />
<div class="pair" class:alone={!isTested}>
  <Endpoints {bounds} />
  {#if isTested}<Protection {hosts} />{/if}
</div>
{#if summary !== null}
  <div class="pair">
    <LatestBlocks blocks={summary.latest_blocks} total={blocked} />
    <LatestAttacks attacks={summary.latest_attacks} />
  </div>
{/if}

<style>
  .pair {
    display: grid;
    grid-template-columns: minmax(0, 1fr) minmax(0, 1.08fr);
    gap: 32px 40px;
    padding-block: 20px 24px;
    border-top: 1px solid var(--line);
  }

  .alone {
    grid-template-columns: minmax(0, 1fr);
  }

  @media (max-width: 1100px) {
    .pair {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
