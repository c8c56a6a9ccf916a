<!-- Names and customers of the telephone systems that the cluster protects but does not run. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import type { Endpoint, EndpointCount, Page } from '../../../lib/dto';
  import { between } from '../../../lib/range';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import { may } from '../../../state/session.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import Search from '../../../components/Search.svelte';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';
  import NameForm from './NameForm.svelte';
  import Named from './Named.svelte';
  import { Names, PER } from './names';
  import Unnamed from './Unnamed.svelte';

  /** This many of the most attacked systems are searched for those without a name. */
  const LOOKED_THROUGH = 200;
  const OFFERED = 8;
  const CUSTOMERS = 'known-customers';
  const texts = words.endpoints;

  const q = $derived(route.params.get('q')?.trim() ?? null);
  const names = new Names(() => ({ q, sort: route.params.get('sort') ?? 'name', page: pageIn('page') }));
  const attacked = new Resource<Page<EndpointCount>>(() => '/stats/endpoints', {
    params: () => ({ ...between(new URLSearchParams({ range: '30d' }), clock.read()), per: LOOKED_THROUGH }),
  });
  /** The system that the form changes, or 'new' for one that is not in the list. */
  let open = $state.raw<Endpoint | 'new' | null>(null);

  $effect(() => names.follow());
  $effect(() => attacked.follow());

  const found = $derived(names.value?.items ?? []);
  const total = $derived(names.value?.total ?? 0);
  /** The search stays once it is there, so that it keeps the focus when it is emptied. */
  let hasList = $state(false);
  $effect(() => {
    if (total > 0 || q) hasList = true;
  });
  const customers = $derived(
    [...new Set(found.map(({ customer }) => customer))].filter((customer) => customer !== '').sort(),
  );
  const unnamed = $derived(
    (attacked.value?.items ?? []).filter(({ name }) => name === undefined || name === null).slice(0, OFFERED),
  );
  const problem = $derived(names.problem ?? attacked.problem);
</script>

<PageHeader title={words.titles.endpoints} about={names.value === null ? '' : texts.results(total)}>
  {#if may('settings.edit')}
    <button
      type="button"
      class="button main"
      aria-disabled={hosts.writesRefused !== null}
      title={hosts.writesRefused}
      onclick={() => (open = hosts.writesRefused === null ? 'new' : null)}
    >
      <Plus size={16} strokeWidth={1.75} />{texts.add}
    </button>
  {/if}
</PageHeader>
<datalist id={CUSTOMERS}>
  {#each customers as customer (customer)}<option value={customer}></option>{/each}
</datalist>

{#if problem !== null}
  <p class="failed" role="alert">
    {words.blocks.failed}
    <ErrorMessage text={problem.message} />
    <button
      type="button"
      class="button small"
      onclick={() => void Promise.all([names.load(), attacked.load()])}
    >
      {words.blocks.retry}
    </button>
  </p>
{/if}

{#if names.value !== null && !hasList}
  <p class="first">{texts.none} <span class="dim">{texts.noneHelp}</span></p>
{/if}

{#if unnamed.length > 0 && may('settings.edit')}
  <section>
    <h2>{texts.unnamed}</h2>
    <p class="dim small">{texts.unnamedHelp}</p>
    <Unnamed systems={unnamed} {names} customers={CUSTOMERS} />
  </section>
{/if}

{#if hasList}
  <section>
    <h2>{texts.already}</h2>
    <search class="filters"><Search hint={texts.searchHint} /></search>
    {#if found.length > 0}<Named {names} systems={found} onrename={(system) => (open = system)} />
    {:else}<p>{words.blocks.nothing} <a href={route.path}>{words.blocks.clear}</a></p>{/if}
    {#if names.value !== null}<Pagination name="page" {total} per={PER} />{/if}
  </section>
{/if}

{#if open !== null}<NameForm
    {names}
    before={open === 'new' ? null : open}
    customers={CUSTOMERS}
    onclose={() => (open = null)}
  />{/if}

<style>
  section {
    margin-top: 24px;
  }

  h2 + .small {
    margin: 4px 0 10px;
  }

  .first,
  .failed {
    margin-top: 16px;
  }

  .failed {
    color: var(--bad);
  }
</style>
