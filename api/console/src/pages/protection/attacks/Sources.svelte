<!-- Attacking addresses with the number, time and types of their attacks. -->
<script lang="ts">
  import { words } from '../../../words';
  import { formatNumber } from '../../../lib/format';
  import { route } from '../../../state/route.svelte';
  import Address from '../../../components/Address.svelte';
  import Country from '../../../components/Country.svelte';
  import TypeBadge from '../../../components/TypeBadge.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import type { AttackSource } from './groups';
  import { withField } from './query';

  const { sources }: { sources: readonly AttackSource[] } = $props();

  const query = $derived(route.params.get('q') ?? '');
</script>

<table class="rows">
  <caption class="unseen">{words.attackLog.captionGroups}</caption>
  <thead>
    <tr>
      <th scope="col">{words.attackLog.attacker}</th>
      <th scope="col" class="number">{words.attackLog.attacks}</th>
      <th scope="col">{words.attackLog.types}</th>
      <th scope="col">{words.attackLog.first}</th>
      <th scope="col">{words.attackLog.last}</th>
    </tr>
  </thead>
  <tbody>
    {#each sources as { source, country, attacks, types, first_at, last_at } (source)}
      <tr>
        <td class="first">
          <Address address={source} />{#if country !== null}
            <Country code={country} />{/if}
        </td>
        <td class="number">
          <a href={route.with({ group: null, q: withField(query, 'from', source) })}>
            {formatNumber(attacks)}
          </a>
        </td>
        <td class="wide">
          <span class="types">
            {#each types as type (type)}<TypeBadge {type} />{/each}
          </span>
        </td>
        <td data-label={words.attackLog.first}><Timestamp at={first_at} /></td>
        <td data-label={words.attackLog.last}><Timestamp at={last_at} /></td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  .rows .number {
    padding-inline-end: 40px;
  }

  .types {
    display: inline-flex;
    flex-wrap: wrap;
    gap: 0 10px;
  }
</style>
