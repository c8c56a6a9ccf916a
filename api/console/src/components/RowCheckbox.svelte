<!-- The checkbox of a row. With Shift it also selects the rows in between. -->
<script lang="ts">
  import { words } from '../words';
  import type { Selection } from '../state/selection.svelte';

  interface Props {
    selection: Selection;
    /** The key of this row, which is one of `keys`. */
    key: string;
    keys: readonly string[];
    name: string;
  }

  const { selection, key, keys, name }: Props = $props();
</script>

<label>
  <span class="unseen">{words.blocks.select(name)}</span>
  <input
    type="checkbox"
    checked={selection.has(key)}
    onclick={(click) => selection.pick(key, click.currentTarget.checked, keys, click.shiftKey)}
  />
</label>

<style>
  label {
    display: inline-grid;
    place-items: center;
    width: 28px;
    height: 28px;
    margin-inline-start: -6px;
  }

  input {
    margin: 0;
    width: 16px;
    height: 16px;
  }
</style>
