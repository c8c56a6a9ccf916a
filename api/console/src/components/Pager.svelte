<script lang="ts">
  import { words } from '../words';

  const { page, pages, onturn }: { page: number; pages: number; onturn: (to: number) => void } = $props();

  function turn(to: number): void {
    if (to >= 1 && to <= pages) onturn(to);
  }
</script>

{#if pages > 1}
  <div role="group" aria-label={words.blocks.pages}>
    <button type="button" class="button small" aria-disabled={page <= 1} onclick={() => turn(page - 1)}>
      {words.blocks.previous}
    </button>
    <span class="tabular">{words.blocks.page(page, pages)}</span>
    <button type="button" class="button small" aria-disabled={page >= pages} onclick={() => turn(page + 1)}>
      {words.blocks.next}
    </button>
  </div>
{/if}

<style>
  div {
    display: flex;
    align-items: center;
    justify-content: flex-end;
    gap: 12px;
    padding-top: 12px;
  }
</style>
