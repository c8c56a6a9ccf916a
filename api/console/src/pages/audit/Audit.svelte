<!-- Who did what, when and from where. -->
<script lang="ts">
  import { words } from '../../words';
  import { zone } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import QuerySelect from '../../components/QuerySelect.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import Loading from '../../components/Loading.svelte';
  import Search from '../../components/Search.svelte';
  import TimeRange from '../../components/TimeRange.svelte';
  import ExportForm from './ExportForm.svelte';
  import RecordRow from './RecordRow.svelte';
  import Retention from './Retention.svelte';
  import { FILTERS, Records } from './records.svelte';

  const texts = words.audit;
  const RESULTS = [
    { value: '', text: texts.allResults },
    ...Object.entries(texts.results).map(([value, text]) => ({ value, text })),
  ];
  const records = new Records();
  let exporting = $state(false);

  $effect(() => records.follow());

  const found = $derived(records.value);
</script>

<PageHeader title={words.titles.audit} about={texts.about}>
  <button type="button" class="button" onclick={() => records.load()}>{texts.refresh}</button>
  {#if may('audit.export')}<button type="button" class="button" onclick={() => (exporting = true)}>
      {texts.export}
    </button>{/if}
</PageHeader>

<search class="filters">
  <Search hint={texts.searchHint} />
  <Search name="user" label={texts.userHint} hint={texts.userHint} />
  <QuerySelect name="result" label={texts.result} choices={RESULTS} />
  <QuerySelect
    name="automatic"
    label={texts.actors}
    choices={[
      { value: '', text: texts.manual },
      { value: 'true', text: texts.automatic },
    ]}
  />
  <TimeRange defaultRange="all" />
</search>

<Loading resource={records} />
{#if found !== null}
  {#if found.items.length > 0}
    <table class="rows" aria-label={words.titles.audit}>
      <thead>
        <tr>
          <th>{texts.time} ({zone(clock.now)})</th><th>{texts.who}</th><th>{texts.what}</th><th>
            {texts.source}
          </th><th>{texts.result}</th>
        </tr>
      </thead>
      <tbody>
        {#each found.items as record, index (index)}<RecordRow {record} />{/each}
      </tbody>
    </table>
  {/if}
  <p aria-busy={records.searching}>
    {#if records.searching}
      <span class="dim">{texts.searching}</span>
    {:else}
      {#if found.items.length === 0}
        {#if found.next !== null}{texts.noneSoFar}
        {:else if route.params.has('upto')}{texts.noOlder}
        {:else if FILTERS.some((name) => route.params.has(name))}{words.blocks.nothing}
          <a href="/audit">{words.blocks.clear}</a>
        {:else}{texts.none}{/if}
      {/if}
      {#if route.params.has('upto')}<a class="button small" href={route.with({ upto: null, open: null })}>
          {texts.newest}
        </a>{/if}
      {#if found.next !== null}<a
          class="button small"
          href={route.with({ upto: found.next, open: null })}
          onclick={() => scrollTo(0, 0)}
        >
          {texts.older}
        </a>{/if}
    {/if}
  </p>
{/if}
<Retention onchange={() => records.load()} />

{#if exporting}<ExportForm onclose={() => (exporting = false)} />{/if}

<style>
  p {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px;
    padding-block: 12px;
  }
</style>
