<script lang="ts" generics="Value">
  import type { Snippet } from 'svelte';

  let {
    label,
    hint = '',
    value = $bindable(),
    children,
  }: { label: string; hint?: string; value: Value; children: Snippet } = $props();

  const id = $props.id();
</script>

<div>
  <label for={id}>{label}</label>
  <select {id} class="field" aria-describedby={hint === '' ? undefined : `${id}-hint`} bind:value>
    {@render children()}
  </select>
  {#if hint !== ''}<p id="{id}-hint" class="dim small">{hint}</p>{/if}
</div>
