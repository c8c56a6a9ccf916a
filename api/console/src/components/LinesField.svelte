<!-- A field with one value on each line. It takes the focus when a value is refused. -->
<script lang="ts" module>
  /**
   * The lines of the field that are not empty; undefined if it has none, so that a request leaves
   * the member out.
   */
  export function linesOf(text: string): string[] | undefined {
    const lines = text
      .split('\n')
      .map((line) => line.trim())
      .filter((line) => line !== '');
    return lines.length === 0 ? undefined : lines;
  }
</script>

<script lang="ts">
  import type { Sending } from '../state/sending.svelte';

  let {
    name,
    label,
    hint,
    rows = 2,
    value = $bindable(),
    sending,
  }: { name: string; label: string; hint: string; rows?: number; value: string; sending: Sending } = $props();

  const id = $props.id();

  function focusIfWrong(area: HTMLElement): void {
    if (sending.isWrong(name)) area.focus();
  }
</script>

<div>
  <label for={id}>{label}</label>
  <textarea
    {id}
    {name}
    class="field mono"
    {rows}
    autocapitalize="off"
    autocomplete="off"
    spellcheck="false"
    aria-invalid={sending.isWrong(name)}
    aria-describedby="{id}-hint"
    bind:value
    {@attach focusIfWrong}></textarea>
  <p id="{id}-hint" class="dim small">{hint}</p>
</div>

<style>
  textarea {
    display: block;
    resize: vertical;
  }
</style>
