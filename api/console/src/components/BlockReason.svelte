<!-- Why an address is blocked: rule and evidence, or the user who did it. -->
<script lang="ts">
  import { words } from '../words';
  import type { Block } from '../lib/dto';
  import { safeText } from '../lib/text';
  import TypeBadge from './TypeBadge.svelte';

  const { block, short = false }: { block: Block; short?: boolean } = $props();

  const rule = $derived(block.rule === null ? null : words.rules[block.rule]);
  const evidence = $derived(block.evidence === null ? null : words.evidence[block.evidence]);
  const sanction = $derived(words.sanctions[block.sanction]);
</script>

{#if rule !== null}
  <span class="why">
    <span class="line">
      {#if block.type !== null}<TypeBadge type={block.type} />{/if}
      {#if !short}<span
          class="small"
          title={block.evidence === null ? undefined : words.evidenceTitle[block.evidence]}
        >
          {evidence} · {sanction}
        </span>{/if}
    </span>
    <span class="dim small">{rule}</span>
  </span>
{:else}
  <span class="why">
    <span class="line">
      <span>
        {words.blocks.byHand}{#if block.by !== null}, {safeText(block.by)}{/if}
      </span>
    </span>
    <span class="dim small note"><bdi>{block.note ? safeText(block.note) : sanction}</bdi></span>
  </span>
{/if}

<style>
  .why {
    display: flex;
    flex-direction: column;
    min-width: 152px;
  }

  .line {
    display: flex;
    align-items: baseline;
    flex-wrap: wrap;
    gap: 0 8px;
    overflow-wrap: anywhere;
  }

  .note {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
    max-width: 22ch;
  }
</style>
