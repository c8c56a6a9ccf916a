<!-- The filters of the active blocks. -->
<script lang="ts">
  import { words } from '../words';
  import type { BlockedCountry } from '../lib/dto';
  import { ATTACK_TYPES } from '../lib/dto';
  import { DEFAULT_PER_PAGE, PER_PAGE, SANCTIONS } from '../lib/view';
  import { route } from '../state/route.svelte';
  import QuerySelect from './QuerySelect.svelte';
  import ResetFilters from './ResetFilters.svelte';
  import Search from './Search.svelte';

  const { countries }: { countries: readonly BlockedCountry[] } = $props();

  const regionNames = new Intl.DisplayNames(words.locale, { type: 'region' });
  const wanted = $derived(route.params.get('country'));
  /** The chosen country stays in the list after its last address is unblocked. */
  const codes = $derived([
    ...new Set([...(wanted === null ? [] : [wanted]), ...countries.flatMap(({ country }) => country ?? [])]),
  ]);
  const addresses = $derived(new Map(countries.map((count) => [count.country, count.addresses])));

  function nameOf(code: string): string {
    const name = /^[A-Z]{2}$/.test(code) ? (regionNames.of(code) ?? code) : code;
    return words.lists.blocks.countryChoice(name, addresses.get(code) ?? 0);
  }
</script>

<search class="filters">
  <Search hint={words.lists.blocks.searchHint} />
  <QuerySelect
    name="type"
    label={words.blocks.type}
    choices={[
      { value: '', text: words.blocks.allTypes },
      ...ATTACK_TYPES.map((type) => ({ value: type, text: type })),
    ]}
  />
  <QuerySelect
    name="sanction"
    label={words.lists.blocks.kind}
    choices={[
      { value: '', text: words.lists.blocks.allKinds },
      ...SANCTIONS.map((kind) => ({ value: kind, text: words.lists.blocks.kinds[kind] })),
    ]}
  />
  {#if codes.length > 0}
    <QuerySelect
      name="country"
      label={words.lists.blocks.country}
      choices={[
        { value: '', text: words.lists.blocks.allCountries },
        ...codes.map((code) => ({ value: code, text: nameOf(code) })),
      ]}
    />
  {/if}
  <ResetFilters />
  <span class="rows">
    <QuerySelect
      name="per"
      label={words.blocks.perPage}
      shown
      choices={PER_PAGE.map((per) => ({
        value: per === DEFAULT_PER_PAGE ? '' : String(per),
        text: String(per),
      }))}
    />
  </span>
</search>

<style>
  .rows {
    margin-inline-start: auto;
  }
</style>
