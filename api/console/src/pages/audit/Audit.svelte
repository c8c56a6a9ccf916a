<!-- Who did what, when and from where. -->
<script lang="ts">
  import { words } from '../../words';
  import { zone } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import Choice from '../../components/Choice.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';
  import Search from '../../components/Search.svelte';
  import TimeRange from '../../components/TimeRange.svelte';
  import ExportForm from './ExportForm.svelte';
  import RecordRow from './RecordRow.svelte';
  import Retention from './Retention.svelte';
  import { FILTERS, Records } from './records.svelte';

  const say = words.audit;
  const RESULTS = [
    { value: '', text: say.allResults },
    ...Object.entries(say.results).map(([value, text]) => ({ value, text })),
  ];
  const records = new Records();
  let exporting = $state(false);

  $effect(() => records.follow());

  const found = $derived(records.value);
</script>

<Head title={words.titles.audit} about={say.about}>
  <button type="button" class="button" onclick={() => records.load()}>{say.refresh}</button>
  {#if may('audit.export')}<button type="button" class="button" onclick={() => (exporting = true)}>
      {say.export}
    </button>{/if}
</Head>

<search class="filters">
  <Search hint={say.searchHint} />
  <Search name="user" label={say.userHint} hint={say.userHint} />
  <Choice name="result" label={say.result} choices={RESULTS} />
  <Choice
    name="automatic"
    label={say.actors}
    choices={[
      { value: '', text: say.manual },
      { value: 'true', text: say.automatic },
    ]}
  />
  <TimeRange usual="all" />
</search>

<Loading of={records} />
{#if found !== null}
  {#if found.items.length > 0}
    <table class="rows" aria-label={words.titles.audit}>
      <thead>
        <tr>
          <th>{say.time} ({zone(clock.now)})</th><th>{say.who}</th><th>{say.what}</th><th>
            {say.source}
          </th><th>{say.result}</th>
        </tr>
      </thead>
      <tbody>
        {#each found.items as record, place (place)}<RecordRow {record} />{/each}
      </tbody>
    </table>
  {/if}
  <p aria-busy={records.searching}>
    {#if records.searching}
      <span class="dim">{say.searching}</span>
    {:else}
      {#if found.items.length === 0}
        {#if found.next !== null}{say.noneSoFar}
        {:else if route.params.has('upto')}{say.noOlder}
        {:else if FILTERS.some((name) => route.params.has(name))}{words.blocks.nothing}
          <a href="/audit">{words.blocks.clear}</a>
        {:else}{say.none}{/if}
      {/if}
      {#if route.params.has('upto')}<a class="button small" href={route.with({ upto: null, open: null })}>
          {say.newest}
        </a>{/if}
      {#if found.next !== null}<a
          class="button small"
          href={route.with({ upto: found.next, open: null })}
          onclick={() => scrollTo(0, 0)}
        >
          {say.older}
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
