<!--
  Offers the rows that arrived since the list was opened. Adding them at once would move rows under
  the pointer.
-->
<script lang="ts">
  import { words } from '../words';

  const { count, onshow }: { count: number; onshow: () => void } = $props();
</script>

{#if count > 0}
  <button type="button" onclick={onshow}>
    <strong>{words.blocks.fresh(count)}</strong> <span>{words.blocks.show}</span>
  </button>
{/if}

<style>
  button {
    display: flex;
    justify-content: center;
    gap: 8px;
    width: 100%;
    min-height: 36px;
    padding: 6px 12px;
    border: 0;
    border-radius: var(--round);
    background: var(--accent-wash);
    color: var(--ink);
  }

  span {
    color: var(--accent);
    text-decoration: underline;
    text-underline-offset: 3px;
  }
</style>
