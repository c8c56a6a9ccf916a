<!--
  What the address bar asks for: a list of calls, one call, the messages of an account, or the
  quality.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { query } from '../../../lib/api';
  import { route } from '../../../state/route.svelte';
  import { lazyWithTexts } from '../guest/lazy';
  import Filters from './Filters.svelte';
  import type { Scope } from './links';
  import { filterOf } from './list';
  import List from './List.svelte';

  const { scope }: { scope: Scope } = $props();

  const call = lazyWithTexts(() => import('./Call.svelte'), 'calls');
  const account = lazyWithTexts(() => import('./Account.svelte'), 'service');
  const quality = lazyWithTexts(() => import('./Quality.svelte'), 'service');
  const failing = lazyWithTexts(() => import('./FailingAt.svelte'), 'service');
  const views = { call, trace: account, quality };
  const isOfAll = $derived(scope.vps === undefined && scope.system === undefined);
  const view = $derived(
    (['call', 'trace', 'quality'] as const).find((name) => !isOfAll && route.params.has(name)),
  );
  const subject = $derived(route.params.get(view ?? '') ?? '');
  const filter = $derived({ ...scope, ...filterOf(route.params) });
  /** A system that is named by its network has no page with phones. */
  const isNetwork = $derived(scope.system?.includes('/'));
  $effect(() => {
    if (isNetwork) void failing.load();
  });
  $effect(() => {
    if (view !== undefined) void views[view].load();
  });

  /** The link that was followed is gone, and may have been far down the page. */
  function arrive(link: HTMLElement): void {
    scrollTo(0, 0);
    link.focus();
  }
</script>

{#if view === undefined}
  {#if isNetwork && failing.Component !== null}<failing.Component {scope} />{/if}
  <Filters {isOfAll} />
  {#key `${query(filter)} ${route.params.get('range')}`}<List {filter} {isOfAll} />{/key}
{:else}
  {#key `${query(scope)} ${view} ${subject}`}
    <p><a href={route.with({ [view]: null, step: null })} {@attach arrive}>{words.calls.toList}</a></p>
    {#if view === 'call' && call.Component !== null}<call.Component {scope} id={subject} />
    {:else if view === 'trace' && account.Component !== null}<account.Component {scope} account={subject} />
    {:else if view === 'quality' && quality.Component !== null}<quality.Component {scope} />{/if}
  {/key}
{/if}

<style>
  p {
    margin-top: 16px;
  }
</style>
