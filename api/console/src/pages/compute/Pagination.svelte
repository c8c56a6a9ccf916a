<!-- The pager of a list, which keeps the page's number in the address bar. -->
<script lang="ts" module>
  import { route } from '../../state/route.svelte';
  import { readWhole } from './units';

  export const pageIn = (name: string): number => readWhole(route.params.get(name) ?? '', 1, 100_000) ?? 1;
</script>

<script lang="ts">
  import Pager from '../../components/Pager.svelte';

  /** `isStale` means that the total belongs to an earlier view. */
  const {
    name,
    total,
    per,
    isStale = false,
  }: { name: string; total: number; per: number; isStale?: boolean } = $props();

  const pages = $derived(Math.max(Math.ceil(total / per), 1));
  const turn = (to: number) => route.filter({ page: route.params.get('page'), [name]: to === 1 ? null : to });

  // The last page may have become empty.
  $effect(() => {
    if (!isStale && pageIn(name) > pages) turn(pages);
  });
</script>

<Pager page={pageIn(name)} {pages} onturn={turn} />
