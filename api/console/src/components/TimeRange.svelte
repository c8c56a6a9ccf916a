<!--
  The time range of a page: a preset from the last hour to the last three months, or custom bounds.
-->
<script lang="ts">
  import { words } from '../words';
  import { RANGES, type Range } from '../lib/range';
  import { route } from '../state/route.svelte';

  /** `usual` applies when the address bar has no range; 'all' has no bounds. */
  const { defaultRange }: { defaultRange: Range | 'all' } = $props();

  const CUSTOM = 'own';
  const isCustom = $derived(route.params.has('since') || route.params.has('until'));
  const value = $derived(isCustom ? CUSTOM : (route.params.get('range') ?? defaultRange));

  function choose(chosen: string): void {
    if (chosen === CUSTOM)
      route.filter({ range: null, since: new Date(Date.now() - 86_400_000).toISOString() });
    else route.filter({ since: null, until: null, range: chosen === defaultRange ? null : chosen });
  }

  /** The value of a `datetime-local` field: the time without its zone. */
  function local(text: string | null): string {
    if (text === null || Number.isNaN(Date.parse(text))) return '';
    const at = new Date(text);
    return new Date(at.getTime() - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
  }

  function bound(name: 'since' | 'until', text: string): void {
    route.filter({ [name]: text === '' ? null : new Date(text).toISOString() });
  }
</script>

<label>
  <span class="unseen">{words.range.label}</span>
  <select class="field" {value} onchange={({ currentTarget }) => choose(currentTarget.value)}>
    {#if defaultRange === 'all'}<option value="all">{words.range.all}</option>{/if}
    {#each RANGES as range (range)}<option value={range}>{words.range.last[range]}</option>{/each}
    <option value={CUSTOM}>{words.range.own}</option>
  </select>
</label>
{#if isCustom}
  <label>
    <span class="dim">{words.range.from}</span><input
      class="field"
      type="datetime-local"
      value={local(route.params.get('since'))}
      onchange={({ currentTarget }) => bound('since', currentTarget.value)}
    />
  </label>
  <label>
    <span class="dim">{words.range.to}</span><input
      class="field"
      type="datetime-local"
      value={local(route.params.get('until'))}
      onchange={({ currentTarget }) => bound('until', currentTarget.value)}
    />
  </label>
{/if}

<style>
  label {
    display: flex;
    align-items: center;
    gap: 8px;
  }

  .field {
    width: auto;
  }
</style>
