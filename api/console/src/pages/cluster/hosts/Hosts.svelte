<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import { blockers } from '../../../lib/cluster';
  import type { Page } from '../../../lib/dto';
  import { hosts } from '../../../state/cluster.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import { may } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Loading from '../../../components/Loading.svelte';
  import ResetFilters from '../../../components/ResetFilters.svelte';
  import Search from '../../../components/Search.svelte';
  import SortHead from '../../../components/SortHead.svelte';
  import { lazyBalance } from '../../failover/safety/lazy';
  import AddHost from './AddHost.svelte';
  import HostRow from './HostRow.svelte';
  import { outdated, search } from './hosts';
  import JoinTokens from './JoinTokens.svelte';
  import License from './License.svelte';
  import PastHosts from './PastHosts.svelte';
  import { MEASURES, sorted, type Usage } from './usage';

  const texts = words.hosts;

  let adding = $state(false);
  let balancing = $state(false);
  const balance = lazyBalance();
  $effect(() => {
    if (balancing) void balance.load();
  });
  const allHosts = $derived(hosts.cluster?.hosts ?? null);
  const query = $derived(route.params.get('q') ?? '');
  const usages = new Polled<Page<Usage>>(() => (route.at === null ? '/host-usage' : null));
  $effect(() => usages.follow());
  const rows = $derived(
    sorted(
      search(allHosts ?? [], query).map((host) => ({
        host,
        usage: usages.value?.items.find((item) => item.host.id === host.id),
      })),
      route.params.get('sort'),
    ),
  );
  const orders = [
    { value: '', text: texts.troubleFirst },
    { value: '-servers', text: words.titles.servers },
    { value: '-dies', text: texts.ifItDies },
    ...MEASURES.map((measure) => ({ value: `-${measure}`, text: texts.measures[measure] })),
  ];
  const older = $derived(outdated(allHosts ?? []));
  const about = $derived.by(() => {
    if (route.at !== null) return texts.pastNote;
    if (allHosts === null) return '';
    if (query !== '') return texts.found(rows.length);
    return words.cluster.sentence(...blockers(allHosts));
  });
</script>

<PageHeader title={texts.title} {about}>
  {#if may('vps.takeover') && (allHosts?.length ?? 0) > 1}<ActionButton onclick={() => (balancing = true)}>
      {texts.balance}
    </ActionButton>{/if}
  {#if may('host.members')}
    <button
      type="button"
      class="button main"
      aria-disabled={hosts.writesRefused !== null}
      title={hosts.writesRefused}
      onclick={() => (adding = hosts.writesRefused === null)}
    >
      <Plus size={16} strokeWidth={1.75} />{texts.add}
    </button>
  {/if}
</PageHeader>

<License isBrief />

<search class="filters">
  <Search hint={texts.searchHint} />
  <div class="order"><QuerySelect name="sort" label={texts.order} choices={orders} /></div>
  <ResetFilters />
</search>
{#if usages.problem !== null}<Loading resource={usages} />{/if}

{#if route.at !== null}
  <PastHosts {query} />
{:else if allHosts === null}
  <div class="skeleton" aria-busy="true"></div>
{:else if rows.length === 0}
  <p class="state">{words.blocks.nothing} <a href={route.with({ q: null })}>{words.blocks.clear}</a></p>
{:else}
  <div class="table">
    <table class="rows" aria-label={texts.title}>
      <thead>
        <tr>
          <SortHead by="name">{texts.host}</SortHead>
          <th>{texts.state}</th>
          <SortHead by="servers" first="desc">{words.titles.servers}</SortHead>
          <SortHead by="dies" first="desc">{texts.ifItDies}</SortHead>
          {#each MEASURES as measure (measure)}<SortHead by={measure} first="desc">
              {texts.measures[measure]}
            </SortHead>{/each}
          <th>
            <span class="unseen">{texts.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each rows as { host, usage } (host.id)}
          <HostRow {host} older={older.has(host.id)} {usage} />
        {/each}
      </tbody>
    </table>
  </div>
{/if}

{#if route.at === null && may('host.members')}<JoinTokens />{/if}

{#if adding}<AddHost onclose={() => (adding = false)} />{/if}
{#if balancing && balance.Component !== null}<balance.Component onclose={() => (balancing = false)} />{/if}

<style>
  .table {
    position: relative;
    overflow-x: auto;
  }

  /* A phone does not show the headings that sort. */
  @media (min-width: 721px) {
    .order {
      display: none;
    }
  }

  .state {
    padding-block: 24px;
  }

  .skeleton {
    height: 160px;
    margin-top: 12px;
    background: var(--rail);
  }
</style>
