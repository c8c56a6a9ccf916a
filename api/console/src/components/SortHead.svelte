<!--
  The heading of a column that sorts its list: `?sort=name` ascends, and `?sort=-name` descends.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { route } from '../state/route.svelte';

  interface Props {
    by: string;
    /** The direction of the sort after the first click. */
    first?: 'asc' | 'desc';
    /** The list's order while the address bar names none. */
    defaultOrder?: string;
    class?: string;
    children: Snippet;
  }

  const { by, first = 'asc', defaultOrder, class: className, children }: Props = $props();

  const sort = $derived(route.params.get('sort') ?? defaultOrder);
  const order = $derived(sort === by ? 'ascending' : sort === `-${by}` ? 'descending' : undefined);
  const descendsNext = $derived(order === undefined ? first === 'desc' : order === 'ascending');
</script>

<th class={className} aria-sort={order}>
  <a href={route.with({ sort: descendsNext ? `-${by}` : by })}>
    {@render children()}
    <svg viewBox="0 0 8 12" width="8" height="12" aria-hidden="true">
      {#if order !== 'descending'}<path d="M1 4.5l3-3l3 3" />{/if}
      {#if order !== 'ascending'}<path d="M1 7.5l3 3l3-3" />{/if}
    </svg>
  </a>
</th>

<style>
  a {
    display: inline-flex;
    align-items: center;
    gap: 5px;
    min-height: 24px;
    color: inherit;
    text-decoration: none;
  }

  a:hover,
  [aria-sort] a {
    color: var(--accent);
  }

  path {
    fill: none;
    stroke: currentColor;
    stroke-width: 1.25;
  }
</style>
