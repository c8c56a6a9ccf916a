<!-- The tasks of all servers, searched by the host. -->
<script lang="ts">
  import { words } from '../../words';
  import { route } from '../../state/route.svelte';
  import QuerySelect from '../../components/QuerySelect.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import ResetFilters from '../../components/ResetFilters.svelte';
  import Search from '../../components/Search.svelte';
  import Tasks from './Tasks.svelte';

  const texts = words.tasks;
  const states = Object.entries(texts.filters).map(([value, text]) => ({ value, text }));
</script>

<PageHeader title={words.titles.tasks} />
<search class="filters">
  <Search hint={texts.searchHint} />
  <QuerySelect name="state" label={words.compute.state} choices={states} />
  <ResetFilters />
</search>
<Tasks per={25} filter={{ q: route.params.get('q'), state: route.params.get('state') }} />
