<!-- The attacks on a customer's systems, the newest first. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Attack, Page } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { Polled } from '../../../state/polled.svelte';
  import Address from '../../../components/Address.svelte';
  import Country from '../../../components/Country.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';

  const { customer, per }: { customer: string; per: number } = $props();

  const texts = words.ownProtection;
  const attacks = new Polled<Page<Attack>>(
    () => `/attacks${api.query({ partition: customer, per, page: pageIn('attacks') })}`,
    { idleMs: 10_000 },
  );
  $effect(() => attacks.follow());
</script>

<Section title={texts.attacks} about={attacks.value?.total ? String(attacks.value.total) : ''}>
  {#snippet actions()}
    {#if attacks.value?.total}<a
        class="button small"
        download
        href={api.download('/attacks/export', { partition: customer, format: 'csv' })}
      >
        {texts.csv}
      </a>{/if}
  {/snippet}
  <Loading resource={attacks} />
  {#if attacks.value?.total === 0}
    <EmptyState text={texts.noAttacks} />
  {:else if attacks.value !== null}
    <table class="rows" aria-label={texts.attacks}>
      <thead>
        <tr><th>{texts.from}</th><th>{texts.kind}</th><th>{texts.system}</th><th>{texts.time}</th></tr>
      </thead>
      <tbody>
        {#each attacks.value.items as attack (attack.id)}
          <tr>
            <th scope="row" class="first">
              <Address address={attack.source} />
              {#if attack.country !== null}<Country code={attack.country} />{/if}
            </th>
            <td>{words.rules[attack.rule]}</td>
            <td data-label={texts.system}>
              <bdi>{safeText(attack.victim_name ?? '')}</bdi>
              <span class="mono dim small">{attack.victim}</span>
            </td>
            <td><Timestamp at={attack.at} /></td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Pagination name="attacks" total={attacks.value.total} {per} />
  {/if}
</Section>
