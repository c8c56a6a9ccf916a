<!-- What the servers of a customer have used in a month. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { duration } from '../../lib/countdown';
  import { clock } from '../../state/clock.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import QuerySelect from '../../components/QuerySelect.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import type { MonthUsage, UsageRow } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import Remark from '../compute/Remark.svelte';
  import { size } from '../compute/units';

  const { customer }: { customer: string } = $props();

  const MONTHS = 13;
  const texts = words.customers;
  const named = new Intl.DateTimeFormat(words.locale, { month: 'long', year: 'numeric', timeZone: 'UTC' });
  const number = new Intl.NumberFormat(words.locale, { maximumFractionDigits: 2 });
  const share = new Intl.NumberFormat(words.locale, { maximumFractionDigits: 4 });
  const today = new Date(untrack(() => clock.now));
  const choices = Array.from(
    { length: MONTHS },
    (_, back) => new Date(Date.UTC(today.getUTCFullYear(), today.getUTCMonth() - back)),
  ).map((first) => ({ value: first.toISOString().slice(0, 7), text: named.format(first) }));
  const wanted = $derived({ partition: customer, month: route.params.get('month') });
  const usage = new Polled<MonthUsage>(() => `/usage${api.query(wanted)}`, { idleMs: 30_000 });
  $effect(() => usage.follow());

  function cells(row: UsageRow): string[] {
    const amounts = [
      row.running_hours,
      row.cpu_seconds / 3600,
      row.memory_gib_hours,
      row.disk_gib_hours,
      row.backup_gib_hours,
    ].map(number.format);
    return [
      ...amounts,
      size(row.received_bytes),
      size(row.sent_bytes),
      ...[row.most_phones, row.most_calls].map((max) =>
        max === null ? texts.notCounted : number.format(max),
      ),
      duration((row.down_seconds + row.planned_down_seconds) * 1000),
      row.availability_percent === null
        ? texts.notCounted
        : `${share.format(row.availability_percent)}\u00a0%`,
    ];
  }
</script>

{#snippet line(name: string, row: UsageRow)}
  <tr>
    <th scope="row" class="first wide">{name}</th>
    {#each cells(row) as cell, index (index)}<td class="number tabular" data-label={texts.columns[index]}>
        {cell}
      </td>{/each}
  </tr>
{/snippet}

<Section
  title={texts.usage}
  about={usage.value === null ? '' : usage.value.closed ? texts.closed : texts.open}
>
  {#snippet actions()}
    <QuerySelect name="month" label={texts.month} {choices} />
    <a
      class="button small"
      download="usage-{customer}-{usage.value?.month}.csv"
      href={api.download('/usage', { ...wanted, format: 'csv', at: null })}
    >
      CSV
    </a>
  {/snippet}
  <Loading resource={usage} />
  {#if usage.value?.complete === false}<Remark>{texts.incomplete}</Remark>{/if}
  {#if usage.value?.servers.length === 0}
    <EmptyState text={texts.noUsage} />
  {:else if usage.value !== null}
    <table class="rows" aria-label={texts.usage}>
      <thead>
        <tr>
          <th>{words.compute.server}</th>{#each texts.columns as column (column)}<th class="number">
              {column}
            </th>{/each}
        </tr>
      </thead>
      <tbody>
        {#each usage.value.servers as row (row.server_id)}{@render line(row.server ?? '', row)}{/each}
        {#if usage.value.servers.length > 1}{#each usage.value.partitions as row (row.partition)}{@render line(
              texts.sum,
              row,
            )}{/each}{/if}
      </tbody>
    </table>
    <p class="dim small">{texts.usageHelp(usage.value.time_zone)}</p>
  {/if}
</Section>

<style>
  thead th {
    white-space: normal;
  }

  tbody th {
    min-width: 140px;
  }

  p {
    margin-top: 8px;
  }
</style>
