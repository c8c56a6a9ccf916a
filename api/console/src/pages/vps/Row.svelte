<!-- A server in the list. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../words';
  import type { Alert } from '../../lib/dto';
  import { formatNumber } from '../../lib/format';
  import { showsPast } from '../../state/past.svelte';
  import { route } from '../../state/route.svelte';
  import type { Vps } from '../compute/dto';
  import { filterMark } from '../compute/filter-mark';
  import Actions from './Actions.svelte';
  import Age from './Age.svelte';
  import { failoverMark, marksOf } from './health';
  import Power from './Power.svelte';
  import { addressesInRow } from './servers';

  /** `pick`: its checkbox. */
  const { vps, alerts, pick }: { vps: Vps; alerts: readonly Alert[]; pick: Snippet<[Vps]> | null } = $props();

  const say = words.vps;
  const page = $derived(`/vps/${vps.id}`);
  const { shown, more } = $derived(addressesInRow(vps, route.params.get('q') ?? ''));
</script>

{#snippet count(label: string, value: number | null, least: number | null)}
  <td class="number" data-label={label}>
    {#if value !== null}{formatNumber(value)}{:else if least !== null}<span class="small nowrap">
        {say.atLeast(formatNumber(least))}
      </span>{:else}<span class="dim small">
        {vps.state === 'stopped' ? '–' : words.compute.states.unknown.toLowerCase()}
      </span>{/if}
  </td>
{/snippet}

<tr>
  <th scope="row" class="wide">
    <div class="who">
      {@render pick?.(vps)}
      <div>
        <a class="name" href={page} title={vps.name}><strong>{vps.name}</strong></a>
        <div class="dim small nowrap">
          {#each shown as address (address)}<div class="figures">{address}</div>{:else}{say.isolated}{/each}
          {#if more > 0}<a class="line" href="{page}?part=network">{say.moreAddresses(more)}</a>{/if}
        </div>
      </div>
    </div>
  </th>
  <td>
    <Power {vps} {alerts} />
    {#if failoverMark(vps) !== ''}<a class="small line mark" href={page}>{failoverMark(vps)}</a>{/if}
    {#each marksOf(vps, alerts) as mark (mark)}<a class="small line mark" href={page}>
        {say.marks[mark]}
      </a>{/each}
    {#if filterMark(vps) !== ''}<a class="small line mark" href="{page}?part=limits">
        {filterMark(vps)}
      </a>{/if}
  </td>
  {#if !showsPast()}
    {@render count(say.phones, vps.service.phones, vps.service.at_least_phones)}
    {@render count(say.calls, vps.service.calls, null)}
  {/if}
  <td class="customer" data-label={say.customer}>
    <span class="short" title={vps.partition}>{vps.partition}</span>
  </td>
  <td data-label={words.compute.host}><span class="short" title={vps.host.name}>{vps.host.name}</span></td>
  <td data-label={say.point}>
    {#if vps.shared_with && !vps.recovery?.late}{say.shared.pool}{:else}<Age
        recovery={vps.recovery}
        hasGoal={false}
      />{/if}
  </td>
  <td class="act wide"><div class="buttons"><Actions {vps} inRow /></div></td>
</tr>

<style>
  .who {
    display: flex;
    align-items: center;
    gap: 4px;
  }

  .name,
  .short {
    display: inline-block;
    max-width: 110px;
    overflow: hidden;
    text-overflow: ellipsis;
    vertical-align: bottom;
    white-space: nowrap;
  }

  .name {
    max-width: 180px;
    padding-block: 2px;
  }

  .line {
    display: block;
    width: fit-content;
    padding-block: 4px;
  }

  .mark {
    margin-inline-start: 15px;
    color: var(--warn-text);
  }

  @media (min-width: 721px) {
    .customer {
      padding-inline-start: 24px;
    }
  }

  .buttons {
    display: inline-flex;
    gap: 2px;
    vertical-align: middle;
  }
</style>
