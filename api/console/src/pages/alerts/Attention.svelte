<!--
  The overview's alerts: first the lost hosts, then its answers, then all else that needs attention.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../words';
  import type { Alert } from '../../lib/dto';
  import type { Polled } from '../../state/polled.svelte';
  import { forOverview } from './rows';
  import Rows from './Rows.svelte';

  const {
    open,
    hasAnswers,
    cards,
  }: { open: Polled<Alert[]>; hasAnswers: boolean; cards: Snippet<[isHostLost: boolean]> } = $props();

  const texts = words.alerts;
  const all = $derived(open.value ?? []);
  const { lost, rest } = $derived(forOverview(all, hasAnswers));
  const isFine = $derived(open.value !== null && open.problem === null && rest.length === 0);
</script>

{#if lost.length > 0}<div class="lost"><Rows alerts={lost} isBrief /></div>{/if}
{@render cards(lost.length > 0)}

<section aria-labelledby="needs" aria-busy={open.value === null && open.problem === null}>
  <div class="head">
    {#if isFine}<svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
        <path d="M2.5 8.5l3.5 3.5l7.5-8" />
      </svg>{/if}
    <h2 id="needs">{!isFine ? texts.title : all.length === 0 ? texts.none : texts.noOther}</h2>
    <a class="small" href="/alerts">{texts.all(all.length)}</a>
  </div>
  {#if open.problem !== null}
    <p class="failed" role="alert">
      {texts.failed}
      <button type="button" class="button small" onclick={() => open.load()}>{words.blocks.retry}</button>
    </p>
  {/if}
  <Rows alerts={rest} isBrief />
</section>

<style>
  section {
    padding-block: 12px;
  }

  .lost {
    padding-top: 8px;
  }

  .head {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 10px;
  }

  a {
    margin-inline-start: auto;
    padding-block: 4px;
  }

  path {
    fill: none;
    stroke: var(--good);
    stroke-width: 2;
  }

  .failed {
    color: var(--bad);
  }
</style>
