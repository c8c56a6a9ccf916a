<!-- The number of blocks of an address, out of those after which it is denied permanently. -->
<script lang="ts">
  import { words } from '../words';

  const { strikes, threshold }: { strikes: number; threshold: number } = $props();

  /** Above this there are no pips, only text. */
  const MAX_PIPS = 6;
  const pips = $derived(threshold > 0 && threshold <= MAX_PIPS ? threshold : 0);
</script>

{#if strikes === 0}
  <span class="dim" title={words.lists.blocks.strikesNone}>
    –<span class="unseen">{words.lists.blocks.strikesNone}</span>
  </span>
{:else if threshold === 0}
  <span class="tabular">{strikes}</span>
{:else}
  <span class="strikes" title={words.lists.blocks.strikesTitle(strikes, threshold)}>
    {#if pips > 0}
      <svg width={pips * 9} height="8" viewBox="0 0 {pips * 9} 8" aria-hidden="true">
        {#each { length: pips }, index (index)}
          <circle
            class:struck={index < strikes}
            class:last={strikes >= threshold}
            cx={index * 9 + 4}
            cy="4"
            r="3"
          />
        {/each}
      </svg>
    {/if}
    <span class="tabular nowrap">{words.lists.blocks.strikesOf(strikes, threshold)}</span>
  </span>
{/if}

<style>
  .strikes {
    display: inline-flex;
    align-items: center;
    gap: 5px;
  }

  svg {
    flex: none;
  }

  circle {
    fill: none;
    stroke: var(--line-strong);
  }

  .struck {
    fill: var(--warn);
    stroke: var(--warn);
  }

  .struck.last {
    fill: var(--bad);
    stroke: var(--bad);
  }
</style>
