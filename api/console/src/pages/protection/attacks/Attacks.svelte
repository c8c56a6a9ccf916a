<script lang="ts">
  import { untrack } from 'svelte';
  import Download from '@lucide/svelte/icons/download';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { Listing } from '../../../state/listing.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import NoAttacks from '../../../components/NoAttacks.svelte';
  import NewRowsButton from '../../../components/NewRowsButton.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ListEnd from '../../../components/ListEnd.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import Counts from './Counts.svelte';
  import FilterRow from './FilterRow.svelte';
  import { GROUPS, PATHS, readGroup, type Group, type Rows } from './groups';
  import Log from './Log.svelte';
  import { NewAttacks } from './new-attacks.svelte';
  import SearchHelp from './SearchHelp.svelte';
  import Sources from './Sources.svelte';

  const FORMATS = ['csv', 'json'] as const;

  const listing = <G extends Group>(group: G) =>
    new Listing<Rows[G]>(() => PATHS[group], { params: ['q', 'type'], range: 'all', per: 15 });
  const lists = {
    attack: listing('attack'),
    source: listing('source'),
    endpoint: listing('endpoint'),
    customer: listing('customer'),
    country: listing('country'),
  };
  const oldest = new Resource<Page<Rows['attack']>>(() => '/attacks', {
    params: () => ({ sort: 'at', per: 1 }),
  });
  const newAttacks = new NewAttacks();

  const group = $derived(readGroup(route.params.get('group')));
  const list: Listing<unknown> = $derived(lists[group]);
  /** Opening a row does not count as a change of the view. */
  const view = $derived(route.with({ open: null, page: route.params.get('page') }));
  const shown = $derived(
    list.answer === null
      ? null
      : { filters: list.filters(Date.parse(list.answer.now)), asOf: list.answer.as_of },
  );
  /** The search text has a mistake, which is shown where it is typed. */
  const mistake = $derived(list.problem?.code === 'invalid_parameter' ? list.problem.reason : null);
  const hasCountries = $derived(
    list.answer?.items.some((item) => (item as { country?: string | null }).country != null),
  );
  const since = $derived(oldest.value?.items[0]?.accepted_at);

  $effect(() => {
    void view;
    return untrack(() => list.follow());
  });
  $effect(() => oldest.follow());
  $effect(() => {
    const { answer } = list;
    // Opened rows change the address bar, but not what is new.
    return answer === null
      ? undefined
      : untrack(() =>
          newAttacks.follow({ filters: list.filters(Date.parse(answer.now)), asOf: answer.as_of }),
        );
  });
  $effect(() => {
    // An empty list shows new attacks at once, since no row can move under the pointer.
    if (newAttacks.count > 0 && list.answer?.items.length === 0) untrack(() => void list.show());
  });
</script>

<PageHeader
  title={words.titles.attacks}
  about={list.answer === null ? '' : words.attackLog.totals[group](list.answer.total)}
>
  {#if shown !== null}
    {#each FORMATS as format (format)}
      <a
        class="button"
        download
        href={api.download('/attacks/export', { ...shown.filters, as_of: shown.asOf, format })}
        aria-label={words.attackLog.exportAs(format.toUpperCase())}
        title={words.attackLog.exportAs(format.toUpperCase())}
      >
        <Download size={16} strokeWidth={1.75} />{format.toUpperCase()}
      </a>
    {/each}
  {/if}
</PageHeader>

<FilterRow />
{#if mistake !== null}<p class="mistake" role="alert"><ErrorMessage text={safeText(mistake)} /></p>{/if}
<SearchHelp sample={lists.attack.answer?.items[0] ?? null} />

<div class="above">
  <nav aria-label={words.attackLog.groups.label}>
    {#each GROUPS as name (name)}
      <a
        href={route.with({ group: name === 'attack' ? null : name, open: null })}
        aria-current={name === group}
      >
        {words.attackLog.groups[name]}
      </a>
    {/each}
  </nav>
  <div class="news">
    {#if newAttacks.count > 0}<NewRowsButton count={newAttacks.count} onshow={() => void list.show()} />
    {:else if since !== undefined}<span class="dim small" title={words.attackLog.keptTitle}>
        {words.attackLog.keptSince(shortTime(since, clock.now))}
      </span>{/if}
  </div>
</div>

<div class:old={list.isSwitching || mistake !== null}>
  {#if list.answer !== null && list.answer.items.length > 0}
    {#if group === 'attack'}<Log attacks={lists.attack.answer?.items ?? []} />
    {:else if group === 'source'}<Sources sources={lists.source.answer?.items ?? []} />
    {:else}<Counts
        {group}
        endpoints={lists.endpoint.answer?.items ?? []}
        customers={lists.customer.answer?.items ?? []}
        countries={lists.country.answer?.items ?? []}
        filters={shown === null ? {} : { ...shown.filters, as_of: String(shown.asOf) }}
      />{/if}
  {/if}
</div>
{#if mistake === null}<ListEnd {list}><NoAttacks /></ListEnd>{/if}
{#if hasCountries}<p class="small">
    <a href="https://db-ip.com" rel="noreferrer">{words.dashboard.countriesBy}</a>
  </p>{/if}

<style>
  .mistake {
    padding-bottom: 8px;
    color: var(--bad);
    overflow-wrap: anywhere;
  }

  .above {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    justify-content: space-between;
    gap: 0 24px;
    margin-top: 8px;
  }

  nav {
    display: flex;
    flex-wrap: wrap;
    gap: 0 20px;
  }

  nav a {
    padding-block: 8px 6px;
    border-bottom: 2px solid transparent;
    color: var(--dim);
    text-decoration: none;
  }

  nav a:hover {
    color: var(--accent);
  }

  nav a[aria-current='true'] {
    border-color: var(--accent);
    color: var(--ink);
    font-weight: 600;
  }

  /* The height is the same with and without new attacks, so that the rows stay where they are. */
  .news {
    display: flex;
    flex: 0 1 320px;
    align-items: center;
    justify-content: flex-end;
    height: 36px;
  }

  /* The delay keeps a quick answer from making the list flicker. */
  .old {
    opacity: 0.55;
    transition: opacity 150ms 250ms;
  }

  @media (max-width: 720px) {
    .news {
      flex-basis: 100%;
      justify-content: flex-start;
    }
  }
</style>
