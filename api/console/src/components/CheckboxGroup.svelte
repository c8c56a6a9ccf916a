<!-- A choice of any number of names. With `texts`, each name has a line of its own. -->
<script lang="ts" generics="Name extends string">
  import { words } from '../words';
  import { find } from '../lib/find';
  import Checkbox from './Checkbox.svelte';

  let {
    legend,
    hint = '',
    names,
    texts,
    chosen = $bindable(),
  }: {
    legend: string;
    hint?: string;
    names: readonly Name[];
    texts?: Record<Name, string>;
    chosen: Name[];
  } = $props();

  /** More names than this get a search. */
  const FEW = 20;
  let query = $state('');
  const hasSearch = $derived(texts === undefined && names.length > FEW);

  function set(name: Name, checked: boolean): void {
    chosen = checked ? [...chosen, name] : chosen.filter((other) => other !== name);
  }
</script>

<fieldset>
  <legend>{legend}</legend>
  {#if hasSearch}<input
      class="field"
      type="search"
      aria-label={words.blocks.search}
      placeholder={words.blocks.search}
      bind:value={query}
      onkeydown={(event) => event.key === 'Enter' && event.preventDefault()}
    />{/if}
  <div class:flow={texts === undefined}>
    {#each find(names, hasSearch ? query : '', (name) => [name]) as name (name)}<Checkbox
        label={texts?.[name] ?? name}
        bind:checked={() => chosen.includes(name), (checked) => set(name, checked)}
      />{/each}
  </div>
  {#if hasSearch}<p class="small">{words.blocks.selected(chosen.length)}</p>{/if}
  {#if hint !== ''}<p class="dim small">{hint}</p>{/if}
</fieldset>

<style>
  legend {
    padding: 0 0 2px;
    font-weight: 600;
  }

  input {
    margin-bottom: 8px;
  }

  .flow {
    display: flex;
    flex-wrap: wrap;
    gap: 0 20px;
    max-height: 152px;
    margin: -4px;
    padding: 4px;
    overflow-y: auto;
  }

  p {
    margin-top: 4px;
  }
</style>
