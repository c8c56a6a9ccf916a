<!-- The known sources of each telephone system. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import type { KnownSource } from '../../../lib/dto';
  import { Listing } from '../../../state/listing.svelte';
  import { route } from '../../../state/route.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ListEnd from '../../../components/ListEnd.svelte';
  import Search from '../../../components/Search.svelte';
  import Rows from './Rows.svelte';

  const texts = words.knownSources;
  const list = new Listing<KnownSource>(() => '/partners', { params: ['q', 'kind'] });

  $effect(() => {
    void route.search;
    return untrack(() => list.follow());
  });

  const total = $derived(list.answer?.total ?? null);
  const rows = $derived(list.answer?.items ?? []);
</script>

<PageHeader title={words.titles.knownSources} about={total === null ? '' : texts.results(total)} />
<p class="dim lead">{texts.about}</p>

{#if total !== 0 || list.filtered}
  <search class="filters">
    <Search hint={texts.searchHint} />
    <QuerySelect
      name="kind"
      label={texts.why}
      choices={[
        { value: '', text: texts.allKinds },
        ...Object.entries(texts.kinds).map(([value, name]) => ({ value, text: name })),
      ]}
    />
  </search>
{/if}

{#if rows.length > 0}<Rows {rows} onchange={() => list.reload()} />{/if}
<ListEnd {list}>
  <h2>{texts.none}</h2>
  <p class="dim">{texts.noneHelp}</p>
</ListEnd>

<style>
  .lead {
    max-width: 76ch;
    margin-top: 12px;
  }
</style>
