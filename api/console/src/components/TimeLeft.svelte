<!-- The time until a block ends, by the host's clock, above a shrinking line. -->
<script lang="ts">
  import { words } from '../words';
  import { remaining } from '../lib/countdown';
  import { fullTime } from '../lib/format';
  import { clock } from '../state/clock.svelte';

  const { since, until }: { since: string; until: string | null } = $props();

  const left = $derived(remaining(since, until, clock.now));
</script>

{#if left.state === 'permanent'}
  <span class="permanent" title={words.blocks.permanentTitle}>{words.blocks.permanent}</span>
{:else if left.state === 'over'}
  <span class="dim">{words.blocks.lifted}</span>
{:else}
  <span class="left" class:soon={left.soon} title={until === null ? '' : fullTime(until)}>
    <span class="tabular nowrap">
      {left.text}{#if left.soon}<span class="unseen">, {words.blocks.soon}</span>{/if}
    </span>
    <svg class="hairline" viewBox="0 0 100 2" preserveAspectRatio="none" aria-hidden="true">
      <rect class="track" width="100" height="2" />
      <rect class="rest" width={left.share * 100} height="2" />
    </svg>
  </span>
{/if}

<style>
  .left {
    display: block;
    min-width: 88px;
    max-width: 160px;
  }

  .hairline {
    display: block;
    width: 100%;
    height: 2px;
    margin-top: 3px;
  }

  .track {
    fill: var(--line);
  }

  .rest {
    fill: var(--accent);
    transition: width 1s linear;
  }

  .soon {
    color: var(--warn-text);
  }

  .soon .rest {
    fill: var(--warn);
  }

  .permanent {
    color: var(--bad);
    font-weight: 600;
  }
</style>
