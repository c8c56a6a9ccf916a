<!-- Any number of some names. With `texts`, each has a line of its own. -->
<script lang="ts" generics="Name extends string">
  import Check from './Check.svelte';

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

  function set(name: Name, checked: boolean): void {
    chosen = checked ? [...chosen, name] : chosen.filter((other) => other !== name);
  }
</script>

<fieldset>
  <legend>{legend}</legend>
  <div class:flow={texts === undefined}>
    {#each names as name (name)}<Check
        label={texts?.[name] ?? name}
        bind:checked={() => chosen.includes(name), (checked) => set(name, checked)}
      />{/each}
  </div>
  {#if hint !== ''}<p class="dim small">{hint}</p>{/if}
</fieldset>

<style>
  legend {
    padding: 0 0 2px;
    font-weight: 600;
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
