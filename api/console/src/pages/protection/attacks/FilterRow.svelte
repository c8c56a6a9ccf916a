<!-- What the attack log shows: search text, type, country, host, range of time and rows. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import { ATTACK_TYPES, type Page } from '../../../lib/dto';
  import { between } from '../../../lib/range';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { ROWS } from '../../../state/listing.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import ResetFilters from '../../../components/ResetFilters.svelte';
  import Search from '../../../components/Search.svelte';
  import TimeRange from '../../../components/TimeRange.svelte';
  import FieldChoice from './FieldChoice.svelte';
  import type { CountryCount } from './groups';

  /** The API's maximum. */
  const MAX_PER_PAGE = 200;
  const NOWHERE = 'none';

  const regionNames = new Intl.DisplayNames(words.locale, { type: 'region' });
  const found = new Resource<Page<CountryCount>>(() => '/stats/countries', {
    params: () => ({ ...between(route.params, clock.read()), per: MAX_PER_PAGE }),
  });

  const range = $derived(['range', 'since', 'until'].map((name) => route.params.get(name)).join(' '));
  const countries = $derived(
    (found.value?.items ?? []).map(({ country, attacks }) => ({
      value: country ?? NOWHERE,
      text: words.attackLog.countryWith(
        country === null ? words.attackLog.noCountry : (regionNames.of(country) ?? country),
        attacks,
      ),
    })),
  );
  const seenBy = $derived((hosts.cluster?.hosts ?? []).map(({ name }) => ({ value: name, text: name })));

  $effect(() => {
    void range;
    return untrack(() => found.follow());
  });
</script>

<div class="filters">
  <Search hint={words.attackLog.searchHint} />
  <QuerySelect
    name="type"
    label={words.attackLog.types}
    choices={[
      { value: '', text: words.blocks.allTypes },
      ...ATTACK_TYPES.map((type) => ({ value: type, text: type })),
    ]}
  />
  <FieldChoice
    field="country"
    label={words.attackLog.countries}
    all={words.attackLog.allCountries}
    choices={countries}
  />
  <FieldChoice field="host" label={words.attackLog.hosts} all={words.attackLog.allHosts} choices={seenBy} />
  <TimeRange defaultRange="all" />
  <ResetFilters />
  <QuerySelect
    name="per"
    label={words.attackLog.rows}
    shown
    choices={ROWS.map((rows) => ({ value: String(rows), text: String(rows) }))}
  />
</div>
