<!-- The calls of all telephone systems, or of one that is no server. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import { route } from '../../../state/route.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Views from './Views.svelte';

  const system = $derived(route.params.get('system') ?? '');
</script>

<PageHeader title={words.titles.calls} about={safeText(system)} />
<!--
  The page stays mounted for a moment after the path changes, and would then read the calls of all
  systems.
-->
{#if route.path === '/calls'}<Views scope={system === '' ? {} : { system }} />{/if}
