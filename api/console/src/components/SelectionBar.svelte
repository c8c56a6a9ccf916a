<!--
  The actions for the selected rows. The bar sticks to the bottom of the window, so that no row
  moves when it appears.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../words';
  import type { Selection } from '../state/selection.svelte';

  const { selection, count, children }: { selection: Selection; count: number; children: Snippet } = $props();

  let bar = $state<HTMLElement>();

  /** Moves the focus elsewhere before the button that has it disappears. */
  $effect.pre(() => {
    if (count === 0 && bar?.contains(document.activeElement))
      document.querySelector<HTMLElement>('[data-pick-all]')?.focus();
  });
</script>

{#if count > 0}
  <div bind:this={bar} class="selected" role="group" aria-label={words.blocks.selected(count)}>
    <strong class="tabular" role="status">{words.blocks.selected(count)}</strong>
    {@render children()}
    <button type="button" class="button small plain" onclick={() => selection.clear()}>
      {words.blocks.clearSelection}
    </button>
  </div>
{/if}

<style>
  .selected {
    position: sticky;
    bottom: 0;
    z-index: 2;
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px;
    width: fit-content;
    max-width: 100%;
    margin-top: 12px;
    padding: 8px 8px 8px 16px;
    border: 1px solid var(--accent);
    border-radius: var(--round-large);
    background: var(--accent-wash);
  }

  strong {
    margin-inline-end: 8px;
  }
</style>
