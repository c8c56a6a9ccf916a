<!-- The bar above a list, which selects all rows and offers new ones. Its height never changes. -->
<script lang="ts">
  import { words } from '../words';
  import type { Selection } from '../state/selection.svelte';
  import NewRowsButton from './NewRowsButton.svelte';

  interface Props {
    /** Null if the user can do nothing with selected rows. */
    selection: Selection | null;
    keys: readonly string[];
    fresh: number;
    onshow: () => void;
  }

  const { selection, keys, fresh, onshow }: Props = $props();

  const selected = $derived(keys.filter((key) => selection?.has(key)).length);
</script>

<div class="bar">
  {#if selection !== null}
    <label>
      <input
        type="checkbox"
        data-pick-all
        checked={selected > 0 && selected === keys.length}
        indeterminate={selected > 0 && selected < keys.length}
        onclick={({ currentTarget }) => selection.all(keys, currentTarget.checked)}
      />
      <span class="dim small nowrap">{words.blocks.selectAll}</span>
    </label>
  {/if}
  <div class="news" role="status"><NewRowsButton count={fresh} {onshow} /></div>
</div>

<style>
  .bar {
    display: flex;
    align-items: center;
    gap: 16px;
    height: 40px;
  }

  label {
    display: flex;
    align-items: center;
    gap: 10px;
    min-height: 28px;
  }

  input {
    margin: 0;
    width: 16px;
    height: 16px;
  }

  .news {
    flex: 1;
    min-width: 0;
  }
</style>
