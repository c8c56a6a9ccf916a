<!-- All open alerts, and those that have ended. -->
<script lang="ts">
  import { words } from '../../words';
  import { route } from '../../state/route.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';
  import Reset from '../../components/Reset.svelte';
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

<Head title={words.titles.alerts} about={open.value === null ? '' : texts.open(found.length)} />
<search class="filters"><Search hint={texts.searchHint} /><Reset /></search>
<Loading of={open} />
{#if open.value !== null && found.length === 0}<p class="intro">
    {query === '' ? texts.noneHelp : words.blocks.nothing}
  </p>{/if}
<Rows alerts={found} most={SHOWN} />
<Ended {query} />
