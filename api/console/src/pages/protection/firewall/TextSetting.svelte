<!--
  A setting in a text field. The value changes as soon as the text is valid, and until then the
  field shows the expected form.
-->
<script lang="ts" generics="Value">
  import { untrack } from 'svelte';
  import Setting from './Setting.svelte';

  interface Props {
    name: string;
    about: string;
    /** Describes a valid text. */
    right: string;
    value: Value;
    read: (text: string) => Value | null;
    show: (value: Value) => string;
    onchange: (value: Value) => void;
    /** How wide the text usually is. */
    size?: 'short' | 'long';
    numeric?: boolean;
    /** What the text means, if that is not plain. */
    means?: string;
  }

  const {
    name,
    about,
    right,
    value,
    read,
    show,
    onchange,
    size = 'long',
    numeric = false,
    means = '',
  }: Props = $props();

  const id = $props.id();
  let text = $state(untrack(() => show(value)));
  const shown = $derived(show(value));
  const error = $derived(read(text) === null ? right : null);

  // Follows another user's change or a preset. Text that already means the same value stays as it
  // was typed.
  $effect(() => {
    const from = shown;
    untrack(() => {
      const typed = read(text);
      if (typed === null || show(typed) !== from) text = from;
    });
  });

  function type(): void {
    const typed = read(text);
    if (typed !== null) onchange(typed);
  }
</script>

<Setting {name} {about} {error} control={id}>
  <input
    {id}
    class="field {size}"
    inputmode={numeric ? 'numeric' : undefined}
    autocomplete="off"
    autocapitalize="off"
    spellcheck="false"
    maxlength="600"
    aria-describedby="{id}-about {id}-wrong"
    aria-invalid={error !== null}
    bind:value={text}
    oninput={type}
    onblur={() => error === null && (text = shown)}
  />
  {#if means !== '' && error === null}<p class="dim means">{means}</p>{/if}
</Setting>

<style>
  .field {
    max-width: 420px;
  }

  .short {
    width: 96px;
  }

  .means {
    margin-top: 4px;
  }
</style>
