<!--
  A map of countries, coloured by their numbers. It is one stop of the Tab key; the arrow keys move
  within it.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { shades, type CountryTotal } from '../../../lib/dashboard-countries';
  import { formatNumber } from '../../../lib/format';
  import { route } from '../../../state/route.svelte';
  import world from './world.json';

  interface Props {
    /** The countries are sorted by their numbers, the highest first. */
    countries: readonly CountryTotal[];
    label: string;
    describe: (n: number, place: string) => string;
    hrefOf: (code: string) => string;
  }

  const { countries, label, describe, hrefOf }: Props = $props();

  const OUTLINES = Object.entries(world.lands);
  const DOTS = Object.entries(world.dots);
  const STEPS: Record<string, number> = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 };

  let map: SVGElement;
  /** The country that the pointer or the focus is on. */
  let hovered = $state<string | null>(null);
  /** The country that the Tab key reaches. */
  let stop = $state<string | null>(null);

  const byCode = $derived(new Map(countries.map((country) => [country.code, country])));
  const legend = $derived(shades(countries.map(({ n }) => n)));
  const total = $derived(countries.reduce((sum, country) => sum + country.n, 0));
  const reached = $derived(stop !== null && byCode.has(stop) ? stop : countries[0]?.code);
  const caption = $derived.by(() => {
    const country = hovered === null ? undefined : byCode.get(hovered);
    return country === undefined
      ? words.dashboard.inCountries(total, countries.length)
      : describe(country.n, country.name);
  });

  function move(press: KeyboardEvent, code: string): void {
    const step = STEPS[press.key];
    if (step === undefined) return;
    press.preventDefault();
    const index = countries.findIndex((country) => country.code === code) + step;
    const next = countries[(index + countries.length) % countries.length];
    map.querySelector<SVGElement>(`[data-code="${next?.code}"]`)?.focus();
  }

  /** The page's handler follows links of HTML only. */
  function open(click: MouseEvent, code: string): void {
    if (click.metaKey || click.ctrlKey || click.shiftKey || click.altKey) return;
    click.preventDefault();
    const to = new URL(hrefOf(code), location.href);
    if (route.at !== null) to.searchParams.set('at', route.at);
    route.go(to.pathname + to.search);
  }
</script>

{#snippet place(code: string, path: string, dot: boolean)}
  {@const country = byCode.get(code)}
  {#if country !== undefined}
    <a
      href={hrefOf(code)}
      data-code={code}
      data-heat={legend.find(({ max }) => country.n <= max)?.heat}
      class:dot
      tabindex={code === reached ? 0 : -1}
      aria-label={describe(country.n, country.name)}
      onpointerenter={() => (hovered = code)}
      onpointerleave={() => (hovered = null)}
      onfocus={() => {
        stop = code;
        hovered = code;
      }}
      onblur={() => (hovered = null)}
      onkeydown={(press) => move(press, code)}
      onclick={(click) => open(click, code)}
    >
      <path d={path} />
    </a>
  {:else if !dot}
    <path d={path} />
  {/if}
{/snippet}

<figure>
  <svg bind:this={map} role="group" aria-label={label} viewBox="0 0 {world.width} {world.height}">
    {#each OUTLINES as [code, path] (code)}{#if code in world.dots}<path d={path} />{:else}{@render place(
          code,
          path,
          false,
        )}{/if}{/each}
    {#each DOTS as [code, [x, y]] (code)}{@render place(
        code,
        `M${(x ?? 0) - 2} ${y}a2 2 0 1 0 4 0a2 2 0 1 0-4 0z`,
        true,
      )}{/each}
  </svg>
  <figcaption>
    <span class="tabular" aria-hidden="true">{caption}</span>
    <ul class="legend small dim" aria-label={words.dashboard.heatLegend}>
      {#each legend as { min, max, heat } (min)}
        <li>
          <svg width="14" height="10" data-heat={heat} aria-hidden="true">
            <path d="M0 0h14v10h-14z" />
          </svg>{formatNumber(min)}{min === max ? '' : `–${formatNumber(max)}`}
        </li>
      {/each}
    </ul>
  </figcaption>
</figure>

<style>
  figure > svg {
    display: block;
    width: 100%;
  }

  path {
    fill: var(--line);
    stroke: var(--bg);
    stroke-width: 0.7;
  }

  /* The shades run from pale to deep in the light theme, and from dim to bright in the dark one. */
  [data-heat='1'] path {
    --heat: color-mix(in oklab, var(--warn) 36%, var(--panel));
  }

  [data-heat='2'] path {
    --heat: color-mix(in oklab, color-mix(in oklab, var(--warn) 70%, var(--bad)) 66%, var(--panel));
  }

  [data-heat='3'] path {
    --heat: color-mix(in oklab, color-mix(in oklab, var(--bad) 70%, var(--warn)) 84%, var(--panel));
  }

  [data-heat='4'] path {
    --heat: var(--bad);
  }

  [data-heat='5'] path {
    --heat: color-mix(in oklab, var(--bad) 55%, var(--ink));
  }

  [data-heat] path {
    fill: var(--heat);
  }

  /* A dot is as wide on a phone as on a large screen, so that it can be tapped. */
  .dot path {
    stroke: var(--heat);
    stroke-width: 4px;
    vector-effect: non-scaling-stroke;
  }

  a {
    outline: none;
  }

  a:hover path,
  a:focus-visible path {
    stroke: var(--ink);
    stroke-width: 1.6;
  }

  .dot:hover path,
  .dot:focus-visible path {
    stroke: var(--ink);
    stroke-width: 5px;
  }

  figcaption {
    display: grid;
    gap: 4px;
    margin-top: 8px;
  }

  .legend {
    display: flex;
    flex-wrap: wrap;
    gap: 4px 14px;
  }

  .legend li {
    display: inline-flex;
    align-items: center;
    gap: 6px;
  }
</style>
