<!-- The telephone systems under attack, most attacked first. -->
<script lang="ts">
  import { words } from '../../../words';
  import { attacksLink } from '../../../lib/dashboard-range';
  import type { Between } from '../../../lib/range';
  import { safeText } from '../../../lib/text';
  import { route } from '../../../state/route.svelte';
  import { Counts } from './counts.svelte';
  import Part from './Part.svelte';
  import Ranked from './Ranked.svelte';

  const { bounds }: { bounds: () => Between } = $props();

  const SHOWN = 8;
  const counts = new Counts({
    path: '/stats/endpoints',
    params: () => ({ ...bounds(), per: SHOWN }),
    view: () => attacksLink(route.params),
    keyOf: (attack) => attack.victim,
  });
  $effect(() => counts.follow());

  const bars = $derived(
    (counts.rows ?? []).map(({ key, n, name, customer }) => ({
      key,
      name: name === null ? key : safeText(name),
      about: name === null ? '' : safeText(customer || key),
      value: n,
      href: attacksLink(route.params, { q: `to:${key}` }),
      title: [name, customer, key]
        .filter((part) => part !== null && part !== '')
        .map((part) => safeText(part ?? ''))
        .join(', '),
    })),
  );
</script>

<Part
  id="endpoints"
  title={words.dashboard.endpoints}
  waiting={counts.rows === null}
  problem={counts.problem}
  retry={() => counts.load()}
>
  {#snippet aside()}
    {#if counts.total > SHOWN}<a class="tabular" href={attacksLink(route.params)}>
        {words.dashboard.endpointsAttacked(counts.total)}
      </a>{/if}
  {/snippet}
  {#if bars.length === 0}
    <p class="dim">{words.dashboard.noneInRange}</p>
  {:else}
    <Ranked {bars} shown={SHOWN} label={words.dashboard.endpoints} />
  {/if}
</Part>
