<!-- Where blocked addresses or attackers are: a ranked list, and a map of the same numbers. -->
<script lang="ts">
  import { words } from '../../../words';
  import { query } from '../../../lib/api';
  import { countryTotals } from '../../../lib/dashboard-countries';
  import { attacksLink } from '../../../lib/dashboard-range';
  import type { Between } from '../../../lib/range';
  import { route } from '../../../state/route.svelte';
  import { Counts } from './counts.svelte';
  import { Lazy } from './lazy.svelte';
  import Part from './Part.svelte';
  import Ranked from './Ranked.svelte';

  const { bounds }: { bounds: () => Between } = $props();

  const SHOWN = 10;
  /** The API's longest page: the map needs all countries. */
  const ALL = 200;
  const BY = ['blocked', 'attacks'] as const;

  const blocked = new Counts({ path: '/blocks/countries', params: () => ({ per: ALL }), view: () => '' });
  const attacks = new Counts({
    path: '/stats/countries',
    params: () => ({ ...bounds(), per: ALL }),
    view: () => attacksLink(route.params),
    keyOf: (attack) => attack.country ?? '',
  });
  const by = $derived(route.params.get('countries') === 'attacks' ? 'attacks' : 'blocked');
  const counts = $derived(by === 'attacks' ? attacks : blocked);
  $effect(() => counts.follow());

  const places = $derived(countryTotals(counts.rows ?? []));
  const title = $derived(by === 'attacks' ? words.dashboard.attacksPerCountry : words.dashboard.mostBlocked);
  const texts = $derived(by === 'attacks' ? words.dashboard.attacksFrom : words.dashboard.addressesIn);
  const hrefOf = $derived((code: string) =>
    by === 'attacks'
      ? attacksLink(route.params, { q: `country:${code}` })
      : `/blocks${query({ country: code })}`,
  );
  const bars = $derived(
    places.known.map(({ code, name, n }) => ({
      key: code,
      name,
      value: n,
      href: hrefOf(code),
      title: texts(n, name),
    })),
  );

  /** The map is fetched once the numbers are there. */
  const map = new Lazy(() => import('./WorldMap.svelte'));
  $effect(() => {
    if (counts.rows !== null) void map.load();
  });
</script>

<div class="countries">
  <Part
    id="countries"
    {title}
    waiting={counts.rows === null}
    problem={counts.problem}
    retry={() => counts.load()}
  >
    {#snippet aside()}
      <span class="switch" role="group" aria-label={words.dashboard.countriesShow}>
        {#each BY as way (way)}
          <button
            type="button"
            aria-pressed={by === way}
            onclick={() => route.filter({ countries: way === 'blocked' ? null : way })}
          >
            {way === 'blocked' ? words.dashboard.countriesBlocked : words.dashboard.countriesAttacks}
          </button>
        {/each}
      </span>
    {/snippet}
    {#if bars.length === 0}
      <p class="dim">{by === 'blocked' ? words.dashboard.noBlockedCountries : words.dashboard.noneInRange}</p>
    {:else}
      <div class="both">
        <div class="map">
          {#if map.Component !== null}<map.Component
              countries={places.known}
              describe={texts}
              {hrefOf}
              label={by === 'attacks' ? words.dashboard.attacksMap : words.dashboard.blockedMap}
            />{/if}
        </div>
        {#key by}<Ranked
            {bars}
            shown={SHOWN}
            label={title}
            tone={by === 'blocked' ? 'bad' : 'accent'}
          />{/key}
      </div>
    {/if}
  </Part>
  <p class="dim small foot">
    {#if places.unknown > 0}
      {#if by === 'attacks'}<a href={hrefOf('none')}>
          {words.dashboard.unknownPlaces(places.unknown)}
        </a>{:else}{words.dashboard.unknownPlaces(places.unknown)}{/if}
    {/if}
    <span class="credit">
      {#if map.Component !== null && bars.length > 0}{`${words.dashboard.mapBy} · `}{/if}<a
        href="https://db-ip.com"
        rel="noreferrer"
      >
        {words.dashboard.countriesBy}
      </a>
    </span>
  </p>
</div>

<style>
  .countries {
    padding-block: 16px 20px;
    border-top: 1px solid var(--line);
  }

  .both {
    display: grid;
    grid-template-columns: minmax(0, 1.7fr) minmax(0, 1fr);
    align-items: center;
    gap: 16px 40px;
  }

  /* The map's space is reserved while it loads. */
  .map {
    aspect-ratio: 1000 / 530;
  }

  .switch {
    display: inline-flex;
    gap: 4px;
  }

  .switch button {
    min-height: 28px;
    padding: 3px 10px;
    border: 1px solid transparent;
    border-radius: var(--round);
    background: none;
    color: var(--dim);
  }

  .switch button:hover {
    color: var(--accent);
  }

  .switch button[aria-pressed='true'] {
    background: var(--accent-wash);
    color: var(--ink);
    font-weight: 600;
  }

  .foot {
    display: flex;
    flex-wrap: wrap;
    gap: 4px 16px;
    margin-top: 12px;
  }

  .credit {
    margin-inline-start: auto;
  }

  @media (max-width: 1100px) {
    .both {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
