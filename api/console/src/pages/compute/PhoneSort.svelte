<!-- The order of a list on a phone, which shows no column heads. -->
<script lang="ts">
  import { words } from '../../words';
  import QuerySelect from '../../components/QuerySelect.svelte';

  /** `orders` maps each value of `sort` to its text, except for the default order. */
  const { orders }: { orders: Record<string, string> } = $props();

  const texts = words.compute;
  const choices = $derived(
    Object.entries({ trouble: texts.troubleFirst, ...orders }).map(([value, text]) => ({ value, text })),
  );
</script>

<div><QuerySelect name="sort" label={texts.order} {choices} /></div>

<style>
  @media (min-width: 721px) {
    div {
      display: none;
    }
  }
</style>
