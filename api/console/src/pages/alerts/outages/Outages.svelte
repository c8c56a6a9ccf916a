<!-- The outages of a server or a customer; or those of the last day, with a row for each cause. -->
<script lang="ts">
  import { words } from '../../../words';
  import { getAllBy } from '../../../lib/all';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { isProvider } from '../../../state/session.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';
  import { byCause, costOf, lengthOf, type Group, type Outage } from './groups';

  /** With `isLastDay`, the section is shown only if something has happened. */
  const {
    server,
    customer,
    isLastDay = false,
  }: { server?: string | undefined; customer?: string | undefined; isLastDay?: boolean } = $props();

  const PER = 10;
  const NAMED = 4;
  const DAY_MS = 86_400_000;
  const texts = words.outages;

  async function lastDay(_: string, signal: AbortSignal): Promise<Pick<Page<Outage>, 'items' | 'total'>> {
    const since = new Date(clock.read() - DAY_MS).toISOString();
    const keyOf = ({ server_id: id, from }: Outage) => `${id} ${from}`;
    const all = await getAllBy(keyOf, '/outages', signal, { vps: server, partition: customer, since });
    const items = all.filter(({ cause }) => cause !== 'stopped');
    return { items, total: items.length };
  }

  const outages = $derived(
    new Polled<Pick<Page<Outage>, 'items' | 'total'>>(
      () => `/outages${api.query({ vps: server, partition: customer, per: PER, page: pageIn('outages') })}`,
      isLastDay ? { fetch: lastDay, idleMs: 10_000 } : {},
    ),
  );
  $effect(() => outages.follow());
  const items = $derived(outages.value?.items ?? []);
  const groups = $derived(isLastDay ? byCause(items) : items.map((outage): Group => [outage]));
  const total = $derived(isLastDay ? groups.length : (outages.value?.total ?? 0));
  const first = $derived(isLastDay ? (pageIn('outages') - 1) * PER : 0);
  const title = $derived(isLastDay ? texts.lastDay : texts.title);
</script>

{#if !isLastDay || total > 0}
  <Section {title}>
    <Loading resource={outages} />
    {#if total > 0}
      <table class="rows" aria-label={title}>
        <thead>
          <tr>
            <th>{texts.cause}</th>{#if server === undefined}<th>{texts.servers}</th>{/if}<th>
              {texts.from}
            </th><th>
              {texts.length}
            </th><th>{texts.cost}</th>
          </tr>
        </thead>
        <tbody>
          {#each groups.slice(first, first + PER) as group (`${group[0].server_id} ${group[0].from}`)}
            {@const { cause, host, planned } = group[0]}
            {@const servers = [...new Map(group.map((outage) => [outage.server_id, outage.server]))]}
            <tr>
              <th scope="row" class="first">
                {texts.causes[cause]}
                <span class="dim small">
                  {[planned && texts.planned, isProvider() && safeText(host.name)].filter(Boolean).join(', ')}
                </span>
              </th>
              {#if server === undefined}<td class="names">
                  {#each servers.slice(0, NAMED) as [id, name] (id)}<a href="/servers/{id}?part=timeline">
                      {name}
                    </a>{/each}
                  {servers.length > NAMED ? texts.more(servers.length - NAMED) : ''}
                </td>{/if}
              <td class="tabular nowrap" data-label={texts.from}>
                {shortTime((group.at(-1) ?? group[0]).from, clock.now)}
              </td>
              <td class="tabular nowrap" data-label={texts.length}>{lengthOf(group)}</td>
              <td class="wide">{costOf(group, clock.now)}</td>
            </tr>
          {/each}
        </tbody>
      </table>
      <Pagination name="outages" {total} per={PER} />
    {:else if outages.value !== null}<EmptyState text={texts.none} />{/if}
  </Section>
{/if}

<style>
  .names a {
    margin-right: 8px;
  }
</style>
