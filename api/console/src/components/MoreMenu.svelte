<!-- A button that opens the rarer actions of a row or a page, each with the class `item`. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Ellipsis from '@lucide/svelte/icons/ellipsis-vertical';
  import Menu from './Menu.svelte';

  const {
    label,
    inHead = false,
    children,
  }: { label: string; inHead?: boolean; children: Snippet } = $props();

  const id = $props.id();
</script>

<button
  type="button"
  class={['button', !inHead && 'small plain']}
  popovertarget={id}
  aria-label={label}
  title={label}
>
  <Ellipsis size={16} strokeWidth={1.75} />
</button>
<Menu {id} {label}>{@render children()}</Menu>

<style>
  button.button {
    padding-inline: 7px;
    vertical-align: middle;
  }
</style>
