<!-- The tasks of all servers, searched by the host. -->
<script lang="ts">
  import { words } from '../../words';
  import { route } from '../../state/route.svelte';
  import Choice from '../../components/Choice.svelte';
  import Head from '../../components/Head.svelte';
  import Reset from '../../components/Reset.svelte';
  import Search from '../../components/Search.svelte';
  import Tasks from '../compute/Tasks.svelte';

  const texts = words.tasks;
  const states = Object.entries(texts.filters).map(([value, text]) => ({ value, text }));
</script>

<Head title={words.titles.tasks} />
<search class="filters">
  <Search hint={texts.searchHint} />
  <Choice name="state" label={words.compute.state} choices={states} />
  <Reset />
</search>
<Tasks per={25} filter={{ q: route.params.get('q'), state: route.params.get('state') }} />
