<!-- All open alerts, and those that have ended. -->
<script lang="ts">
  import { words } from '../../words';
  import { route } from '../../state/route.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import Loading from '../../components/Loading.svelte';
  import ResetFilters from '../../components/ResetFilters.svelte';
  import Search from '../../components/Search.svelte';
  import Ended from './Ended.svelte';
  import { openAlerts } from './open';
  import { matching } from './rows';
  import Rows from './Rows.svelte';

  const SHOWN = 50;
  const texts = words.alerts;
  const open = openAlerts();
  $effect(() => open.follow());

  const query = $derived(route.params.get('q') ?? '');
  const found = $derived(matching(open.value ?? [], query));
</script>

<PageHeader title={words.titles.alerts} about={open.value === null ? '' : texts.open(found.length)} />
<search class="filters"><Search hint={texts.searchHint} /><ResetFilters /></search>
<Loading resource={open} />
{#if open.value !== null && found.length === 0}<p class="intro">
    {query === '' ? texts.noneHelp : words.blocks.nothing}
  </p>{/if}
<Rows alerts={found} max={SHOWN} />
<Ended {query} />
