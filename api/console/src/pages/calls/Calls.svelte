<!-- The calls of all telephone systems, or of one that is no virtual server. -->
<script lang="ts">
  import { words } from '../../words';
  import { visible } from '../../lib/text';
  import { route } from '../../state/route.svelte';
  import Head from '../../components/Head.svelte';
  import Views from './Views.svelte';

  const system = $derived(route.params.get('system') ?? '');
</script>

<Head title={words.titles.calls} about={visible(system)} />
<!-- The page outlives its address for a moment, in which it would read the calls of all systems. -->
{#if route.path === '/calls'}<Views scope={system === '' ? {} : { system }} />{/if}
