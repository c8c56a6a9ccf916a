<!-- One page of calls, each with its verdict. It is made again when a filter changes. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { decimal } from '../../compute/units';
  import type { Call, CallList } from './dto';
  import Gaps from './Gaps.svelte';
  import { callsPage, scopeOf } from './links';
  import { sinceOf, steady } from './list';
  import { isFaulty, lengthOf, verdictOf } from './verdict';

  const { filter, isOfAll }: { filter: api.Params; isOfAll: boolean } = $props();

  const texts = words.calls;
  const since = sinceOf(route.params, clock.read());
  const page = route.params.get('page');
  const isFiltered = ['number', 'account', 'show', 'range', 'page'].some((name) => route.params.has(name));
  const latest = new Polled<CallList>(() => `/calls${api.query(filter)}`, {
    fetch: (path, signal) => api.get(path, { since }, signal),
  });
  let shown = $state.raw<CallList | null>(null);
  $effect(() => latest.follow());
  $effect(() => {
    const before = untrack(() => shown);
    shown = latest.value && steady(before, latest.value);
  });

  const hasNew = $derived(latest.value?.items.some(({ id }) => !shown?.items.some((call) => call.id === id)));
  const linkTo = (call: Call) =>
    isOfAll
      ? callsPage(scopeOf(call), { call: call.id, number: route.params.get('number') })
      : route.with({ call: call.id });
</script>

<Loading resource={latest} />
{#if shown !== null}
  <Gaps gaps={shown.gaps.filter(({ code }) => !code.startsWith('messages_'))} />
  {#if shown.items.length > 0}
    <p class="new">
      {#if hasNew}<button type="button" class="link" onclick={() => (shown = latest.value)}>
          {texts.showNew}
        </button>{/if}
    </p>
    <table class="rows" aria-label={words.titles.calls}>
      <thead>
        <tr>
          <th>{texts.call}</th><th>{texts.began}</th>
          {#if isOfAll}<th>{texts.system}</th>{/if}
          <th class="number">{texts.length}</th><th class="number">MOS</th><th class="result">
            {texts.result}
          </th>
        </tr>
      </thead>
      <tbody>
        {#each shown.items as call (call.id)}
          {@const { headline, why } = verdictOf(call)}
          <tr>
            <th scope="row" class="first">
              <a class="mono" href={linkTo(call)}>
                <bdi>{safeText(call.from)}</bdi> → <bdi>{safeText(call.to)}</bdi>
              </a>
              {#if call.trunk !== null}<div class="dim small">
                  {texts.trunk} <bdi>{safeText(call.trunk)}</bdi>
                </div>{/if}
            </th>
            <td><Timestamp at={call.at} stacked /></td>
            {#if isOfAll}<td>
                <a href={callsPage(scopeOf(call))}>{call.server?.name ?? call.system}</a>
              </td>{/if}
            <td class="number nowrap" class:none={lengthOf(call) === ''}>{lengthOf(call)}</td>
            <td class="number" class:none={call.mos === null} data-label="MOS">
              {call.mos === null ? '' : decimal(call.mos)}
            </td>
            <td class="wide result">
              <div class:faulty={isFaulty(call)}>{headline}</div>
              <div class="dim small">{why} {call.joined_by_guess ? texts.guessed : ''}</div>
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {:else if !shown.gaps.some(({ code }) => code === 'off')}
    <EmptyState
      text={isFiltered ? texts.noneFound : texts.none}
      help={isFiltered ? texts.noneFoundHelp : ''}
    />
  {/if}
  {#snippet turn(text: string, to: string | null)}
    <a class="button" href={route.with({ page: to })} onclick={() => scrollTo(0, 0)}>{text}</a>
  {/snippet}
  <p class="filters">
    {#if page !== null}{@render turn(texts.newest, null)}{/if}
    {#if shown.more}{@render turn(texts.older, shown.items.at(-1)?.id ?? null)}{/if}
    {#if shown.items.length > 0}<a
        href={api.download('/calls', { ...filter, since, format: 'csv' })}
        download
      >
        {texts.csv}
      </a>{/if}
  </p>
{/if}

<style>
  .new {
    height: 24px;
    margin-top: -8px;
  }

  .first,
  .wide {
    overflow-wrap: anywhere;
  }

  .faulty {
    color: var(--warn-text);
    font-weight: 600;
  }

  @media (min-width: 721px) {
    .rows .result {
      width: 48%;
      padding-inline: 16px 0;
    }
  }

  @media (max-width: 720px) {
    .rows .none {
      display: none;
    }
  }
</style>
