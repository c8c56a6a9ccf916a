<script lang="ts">
  import { words } from '../words';
  import type { Block } from '../lib/dto';
  import { blockKey } from '../lib/list';
  import Address from './Address.svelte';
  import EnforcementLights from './EnforcementLights.svelte';
  import TimeLeft from './TimeLeft.svelte';
  import BlockReason from './BlockReason.svelte';

  const { blocks, total }: { blocks: Block[]; total: number } = $props();
</script>

<section>
  <div class="head">
    <h2 id="latest-blocks">{words.dashboard.latestBlocks}</h2>
    {#if total > 0}<a href="/blocks">{words.dashboard.allBlocks(total)}</a>{/if}
  </div>
  {#if blocks.length === 0}
    <p class="dim">{words.dashboard.noBlocks}</p>
  {:else}
    <table class="rows" aria-labelledby="latest-blocks">
      <thead class="unseen">
        <tr>
          <th>{words.blocks.address}</th><th>{words.blocks.why}</th><th>{words.blocks.hosts}</th><th>
            {words.blocks.unblocksIn}
          </th>
        </tr>
      </thead>
      <tbody>
        {#each blocks as block (`${blockKey(block)} ${block.block_id}`)}
          <tr>
            <td class="first">
              <Address address={block.address} strong />{#if block.port !== null}
                <span class="dim small nowrap">{words.blocks.port(block.port)}</span>{/if}
              {#if block.system !== undefined}<span class="dim small">
                  {words.blocks.atSystem(block.system, block.port === null)}
                </span>{/if}
            </td>
            <td class="why"><BlockReason {block} short /></td>
            <td class="hosts"><EnforcementLights {block} /></td>
            <td class="left"><TimeLeft since={block.since} until={block.until} /></td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</section>

<style>
  .head {
    display: flex;
    justify-content: space-between;
    align-items: baseline;
    min-height: 28px;
    margin-bottom: 4px;
  }

  .left {
    width: 112px;
    padding-inline-end: 0;
  }

  tbody tr {
    animation: arrive 900ms;
  }

  @keyframes arrive {
    from {
      background: var(--accent-wash);
    }
  }

  /* On a phone, the address and its time come first, and the reason and the target below. */
  @media (max-width: 720px) {
    .left {
      order: 1;
    }

    .why {
      order: 2;
      flex: 1 1 60%;
    }

    .hosts {
      order: 3;
    }
  }
</style>
