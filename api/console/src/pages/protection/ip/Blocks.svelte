<!--
  All blocks that cover an address: its own, those of its ports, and those of networks around it.
-->
<script lang="ts">
  import { words } from '../../../words';
  import type { Block } from '../../../lib/dto';
  import { route } from '../../../state/route.svelte';
  import TimeLeft from '../../../components/TimeLeft.svelte';
  import BlockReason from '../../../components/BlockReason.svelte';

  const { blocks }: { blocks: readonly Block[] } = $props();
</script>

<section>
  <h2 id="its-blocks">{words.ip.blocks}</h2>
  <table class="rows" aria-labelledby="its-blocks">
    <thead class="unseen">
      <tr><th>{words.blocks.address}</th><th>{words.blocks.why}</th><th>{words.blocks.unblocksIn}</th></tr>
    </thead>
    <tbody>
      {#each blocks as block (`${block.block_id} ${block.address} ${block.port}`)}
        <tr>
          <td class="first">
            <span class="mono">{block.address}</span>
            {#if block.port !== null}<a class="nowrap" href={route.with({ port: block.port })}>
                {words.ip.port(block.port)}
              </a>{/if}
            {#if block.system !== undefined}<span class="dim small">
                {words.blocks.atSystem(block.system, block.port === null)}
              </span>{/if}
          </td>
          <td class="wide"><BlockReason {block} /></td>
          <td><TimeLeft since={block.since} until={block.until} /></td>
        </tr>
      {/each}
    </tbody>
  </table>
</section>
