<!-- Clears the search and all filters of a list. -->
<script lang="ts">
  import { words } from '../words';
  import { route } from '../state/route.svelte';

  /** These parameters are no filters, so a reset keeps them. */
  const KEPT = ['at', 'per', 'group'];

  function reset({ currentTarget }: MouseEvent & { currentTarget: HTMLElement }): void {
    // Text that was just typed is not in the address bar yet.
    const search = currentTarget.parentElement?.querySelector<HTMLInputElement>('[data-search]');
    if (search) search.value = '';
    const filters = [...route.params.keys()].filter((name) => !KEPT.includes(name));
    if (filters.length > 0) route.go(route.with(Object.fromEntries(filters.map((name) => [name, null]))));
  }
</script>

<button type="button" class="button" onclick={reset}>{words.blocks.reset}</button>
