<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import { hosts } from '../../../state/cluster.svelte';
  import { route } from '../../../state/route.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import NewRowsButton from '../../../components/NewRowsButton.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import Search from '../../../components/Search.svelte';
  import TimeRange from '../../../components/TimeRange.svelte';
  import { GROUPS, isName, isSource, matching, readGroup } from './entries';
  import EntryRow from './EntryRow.svelte';
  import { LogPage } from './log.svelte';
  import Moments from './Moments.svelte';

  const texts = words.events;
  const ALL = '';
  const FILTERS = ['kind', 'source', 'host', 'range', 'since', 'until'];
  const KINDS = [
    { value: ALL, text: texts.kinds.all },
    ...GROUPS.map((value) => ({ value, text: texts.kinds[value] })),
  ];

  const log = new LogPage();
  const view = $derived(log.view);
  $effect(() => {
    void view;
    return untrack(() => log.follow());
  });

  const group = $derived(readGroup(route.params.get('kind')));
  const source = $derived(route.params.get('source') ?? '');
  const places = $derived([
    { value: ALL, text: texts.allHosts },
    ...(hosts.cluster?.hosts ?? []).map(({ id, name }) => ({ value: id, text: name })),
  ]);
  const filtered = $derived(FILTERS.some((name) => route.params.has(name)));
  const cleared = $derived(route.with(Object.fromEntries(FILTERS.map((name) => [name, null]))));
</script>

<PageHeader title={texts.title} about={texts.about} />

{#if route.at === null}<Moments />{/if}

<div class="filters">
  <QuerySelect name="kind" label={texts.kind} choices={KINDS} />
  <Search name="source" hint={texts.source} />
  <QuerySelect name="host" label={texts.host} choices={places} />
  <TimeRange defaultRange="all" />
</div>
{#if source !== '' && !isSource(source) && !isName(source)}<p class="dim">{texts.sourceWrong(source)}</p>{/if}

<NewRowsButton count={log.fresh} onshow={() => log.load()} />

{#if log.problem !== null}
  <p class="state" role="alert">
    <ErrorMessage text={log.problem.message} />
    <button type="button" class="button small" onclick={() => log.load()}>{words.blocks.retry}</button>
  </p>
{:else if log.answer === null}
  <p class="state dim" aria-busy="true">{texts.searching}</p>
{:else}
  {@const { items, next } = log.answer}
  {#if items.length > 0}
    <table class="rows" class:turning={log.isSwitching} aria-label={texts.caption}>
      <thead>
        <tr>
          <th>{texts.entry}</th><th>{texts.time}</th><th>{texts.happened}</th><th>{texts.by}</th><th>
            <span class="unseen">{texts.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each items as entry (entry.index)}
          <EntryRow
            {entry}
            events={matching(entry, group)}
            open={route.params.get('open') === String(entry.index)}
          />
        {/each}
      </tbody>
    </table>
  {:else if next === null}
    <p class="state">
      {#if filtered}{words.blocks.nothing} <a href={cleared}>{words.blocks.clear}</a>{:else}{texts.none}{/if}
    </p>
  {:else}
    <p class="state">{texts.partial}</p>
  {/if}
  <nav aria-label={words.blocks.pages}>
    {#if log.last !== null}<a class="button small" href={route.with({ open: null })}>{texts.newest}</a>{/if}
    {#if next !== null}<a class="button small" href={route.with({ page: next, open: null })}>
        {items.length === 0 ? texts.further : texts.older}
      </a>
    {:else if items.length > 0 && !filtered}<span class="dim">{texts.start}</span>{/if}
  </nav>
{/if}

<p class="audit dim small">{texts.audit} <code>{texts.auditCommand}</code></p>

<style>
  .state {
    padding-block: 24px;
  }

  .turning {
    opacity: 0.6;
  }

  nav {
    display: flex;
    align-items: center;
    justify-content: flex-end;
    gap: 12px;
    min-height: 44px;
    padding-top: 12px;
  }

  .audit {
    padding-top: 24px;
    overflow-wrap: anywhere;
  }
</style>
