<!--
  Ranked bars whose numbers update live. They are sorted again only rarely, and never under the
  pointer.
-->
<script lang="ts">
  import { untrack, type ComponentProps } from 'svelte';
  import Bars from '../../../components/Bars.svelte';
  import { inOrder } from '../../../lib/dashboard-counts';

  type Props = ComponentProps<typeof Bars> & { shown: number };
  const { bars, shown, label, tone = 'accent' }: Props = $props();

  const SORT_MS = 2000;

  const best = (): string[] => bars.slice(0, shown).map((bar) => bar.key);
  let order = $state.raw(untrack(best));
  let held = $state(false);

  $effect(() => {
    if (held) return;
    const timer = setInterval(() => (order = best()), SORT_MS);
    return () => clearInterval(timer);
  });
</script>

<!-- svelte-ignore a11y_no_static_element_interactions -->
<div
  onpointerenter={() => (held = true)}
  onpointerleave={() => (held = false)}
  onfocusin={() => (held = true)}
  onfocusout={() => (held = false)}
>
  <Bars bars={inOrder(bars, order)} {label} {tone} />
</div>

<style>
  /* Customers and long names of countries need more room than the bars give them. */
  div :global(li > a) {
    grid-template-columns: minmax(96px, 46%) minmax(0, 1fr) 56px;
  }
</style>
