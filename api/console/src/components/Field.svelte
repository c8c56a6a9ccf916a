<!-- A text field with its label. It takes the focus when its value is refused. -->
<script lang="ts">
  import type { HTMLInputAttributes } from 'svelte/elements';
  import type { Sending } from '../state/sending.svelte';

  interface Props extends HTMLInputAttributes {
    /** The name of the request's member that this field fills. */
    name: string;
    label: string;
    hint?: string;
    value: string;
    sending: Sending;
    /** Whether the field takes the focus when it appears. */
    first?: boolean;
  }

  let { name, label, hint = '', value = $bindable(), sending, first = false, ...rest }: Props = $props();

  const id = $props.id();
  let input: HTMLInputElement | undefined;

  $effect(() => {
    if (first) input?.focus();
  });
  $effect(() => {
    if (sending.isWrong(name)) input?.focus();
  });
</script>

<div>
  <label for={id}>{label}</label>
  <input
    {id}
    {name}
    class="field"
    autocomplete="off"
    spellcheck="false"
    aria-invalid={sending.isWrong(name)}
    aria-describedby={hint === '' ? undefined : `${id}-hint`}
    {...rest}
    bind:value
    bind:this={input}
  />
  {#if hint !== ''}<p id="{id}-hint" class="dim small">{hint}</p>{/if}
</div>

<style>
  label {
    display: block;
    margin-bottom: 4px;
    font-weight: 600;
  }

  p {
    margin-top: 4px;
  }
</style>
