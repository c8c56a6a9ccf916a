<!-- Everything that needs the administrator, in one list with the way to mend it. -->
<script lang="ts">
  import { loadWords, words } from '../../words';
  import { needs, type Feed, type Need, type Task } from '../../lib/dashboard-needs';
  import type { Host, Outbox, Page } from '../../lib/dto';
  import { clock } from '../../state/clock.svelte';
  import { licensing } from '../../state/license';
  import { live } from '../../state/live.svelte';
  import { Resource } from '../../state/resource.svelte';
  import { may } from '../../state/session.svelte';
  import { Later } from './later.svelte';

  /** Null until they are known. */
  const { hosts }: { hosts: readonly Host[] | null } = $props();

  const POLL_MS = 30_000;
  /** Further ones fold, so that the attacks stay in sight. */
  const SHOWN = 4;
  const feeds = new Resource<Page<Feed>>(() => '/feeds', { every: POLL_MS });
  const tasks = new Resource<Page<Task>>(() => '/tasks', { every: POLL_MS });
  const outbox = new Resource<Outbox>(() => '/outbox', { params: () => ({ per: 1 }), every: POLL_MS });
  const later = new Later(async () => {
    await loadWords(['attention', 'compute']);
    return import('../compute/attention');
  });
  const copies = $derived(later.Component?.());
  const sources = $derived([feeds, tasks, ...(may('log.read') ? [outbox] : []), ...(copies?.sources ?? [])]);
  $effect(() => void later.load());
  $effect(() => copies?.follow());
  $effect(() => feeds.follow());
  $effect(() => tasks.follow());
  $effect(() => (may('log.read') ? outbox.follow() : undefined));

  const texts = words.dashboard.needs;
  const failed = $derived(sources.some(({ problem }) => problem !== null));
  const waiting = $derived(hosts === null || (copies === undefined && !live.outdated) || (!failed && sources.some(({ value }) => value === null)));
  const all = $derived([...needs(hosts ?? [], feeds.value?.items ?? [], tasks.value?.items ?? [], clock.now, licensing.value, outbox.value), ...(copies?.needs() ?? [])]);

  function retry(): void {
    for (const source of sources) void source.load();
  }
</script>

{#snippet item({ tone, what, why, todo, href }: Need)}
  <li data-tone={tone}>
    <span class="text"><strong>{what}</strong> <span class="dim">{why}</span></span>
    <a class="nowrap" {href}>{todo}</a>
  </li>
{/snippet}

<section aria-labelledby="needs" aria-busy={waiting}>
  {#if waiting}
    <h2 id="needs" class="dim">{texts.title}</h2>
  {:else if all.length === 0 && !failed}
    <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true"><path d="M2.5 8.5l3.5 3.5l7.5-8" /></svg>
    <h2 id="needs">{texts.none}</h2>
    <span class="dim">{texts.noneMore}</span>
  {:else}
    <h2 id="needs">{texts.title}</h2>
    <ul>
      {#each all.slice(0, SHOWN) as need (need.key)}{@render item(need)}{/each}
      {#if failed}
        <li data-tone="warn">
          <span class="text">{texts.failed}</span>
          <button type="button" class="button small" onclick={retry}>{words.blocks.retry}</button>
        </li>
      {/if}
    </ul>
    {#if all.length > SHOWN}
      <details>
        <summary>{texts.more(all.length - SHOWN)}</summary>
        <ul>{#each all.slice(SHOWN) as need (need.key)}{@render item(need)}{/each}</ul>
      </details>
    {/if}
  {/if}
</section>

<style>
  section {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 10px;
    min-height: 48px;
    padding-block: 12px;
    border-top: 1px solid var(--line);
  }

  path {
    fill: none;
    stroke: var(--good);
    stroke-width: 2;
  }

  ul,
  details {
    flex: 1 0 100%;
    min-width: 0;
  }

  summary {
    width: fit-content;
    padding-block: 4px;
    color: var(--accent);
    cursor: pointer;
  }

  li {
    display: flex;
    flex-wrap: wrap;
    justify-content: space-between;
    align-items: baseline;
    gap: 2px 24px;
    padding: 8px 0 8px 12px;
    border-inline-start: 3px solid var(--warn);
  }

  li[data-tone='bad'] {
    border-color: var(--bad);
  }

  li + li {
    margin-top: 4px;
  }

  .text {
    flex: 1 1 260px;
    overflow-wrap: anywhere;
  }
</style>
