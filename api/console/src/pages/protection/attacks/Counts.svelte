<!--
  How often each telephone system, customer or country occurs. Each row leads to its attacks, and to
  them as a file.
-->
<script lang="ts">
  import Download from '@lucide/svelte/icons/download';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { CustomerCount, EndpointCount } from '../../../lib/dto';
  import { formatNumber } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { route } from '../../../state/route.svelte';
  import type { CountryCount } from './groups';
  import { withField } from './query';

  interface Props {
    group: 'endpoint' | 'customer' | 'country';
    endpoints: readonly EndpointCount[];
    customers: readonly CustomerCount[];
    countries: readonly CountryCount[];
    /** The list's filters, which the exported files use too. */
    filters: Record<string, string | null>;
  }

  const { group, endpoints, customers, countries, filters }: Props = $props();

  /** The search value that matches attacks without a country or without a customer. */
  const NONE = 'none';
  const regionNames = new Intl.DisplayNames(words.locale, { type: 'region' });
  const { attackLog } = words;

  const query = $derived(route.params.get('q') ?? '');
  const rows = $derived.by(() => {
    if (group === 'endpoint')
      return endpoints.map(({ endpoint, name, customer, attacks }) => ({
        field: 'to',
        value: endpoint,
        name: name ?? endpoint,
        about: name == null ? '' : endpoint,
        of: customer ?? '',
        attacks,
      }));
    if (group === 'customer')
      return customers.map(({ customer, attacks }) => ({
        field: 'customer',
        value: customer ?? NONE,
        name: customer ?? attackLog.withoutCustomer,
        about: '',
        of: '',
        attacks,
      }));
    return countries.map(({ country, attacks }) => ({
      field: 'country',
      value: country ?? NONE,
      name: country === null ? attackLog.noCountry : (regionNames.of(country) ?? country),
      about: country ?? '',
      of: '',
      attacks,
    }));
  });
  const max = $derived(Math.max(1, ...rows.map(({ attacks }) => attacks)));
  const title = $derived(
    { endpoint: attackLog.victim, customer: attackLog.customer, country: attackLog.country }[group],
  );
</script>

<table class="rows">
  <caption class="unseen">{attackLog.captionGroups}</caption>
  <thead>
    <tr>
      <th scope="col">{title}</th>
      <th scope="col" class="number">{attackLog.attacks}</th>
      <td class="bar"></td>
      <th scope="col" class="act">{attackLog.list}</th>
    </tr>
  </thead>
  <tbody>
    {#each rows as { field, value, name, about, of, attacks } (value)}
      {@const q = withField(query, field, value)}
      <tr>
        <td class="first">
          <a href={route.with({ group: null, q })}>
            <bdi class:mono={group === 'endpoint' && name === value}>{safeText(name)}</bdi>
          </a>
          {#if about !== ''}<span class="mono dim small">{about}</span>{/if}
          {#if of !== ''}<bdi class="dim small">{safeText(of)}</bdi>{/if}
        </td>
        <td class="number"><a href={route.with({ group: null, q })}>{formatNumber(attacks)}</a></td>
        <td class="bar">
          <svg aria-hidden="true" viewBox="0 0 100 8" preserveAspectRatio="none">
            <rect width={(attacks / max) * 100} height="8" />
          </svg>
        </td>
        <td class="act">
          <a
            class="button small"
            download
            href={api.download('/attacks/export', { ...filters, q, format: 'csv' })}
            aria-label={attackLog.exportOf(safeText(name))}
          >
            <Download size={14} strokeWidth={1.75} />CSV
          </a>
        </td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  .bar {
    width: 40%;
  }

  svg {
    display: block;
    width: 100%;
    height: 8px;
  }

  rect {
    fill: var(--accent);
  }

  @media (max-width: 720px) {
    tbody .first {
      flex-basis: 40%;
    }

    tbody .bar {
      order: 1;
      flex: 1 0 100%;
    }
  }
</style>
