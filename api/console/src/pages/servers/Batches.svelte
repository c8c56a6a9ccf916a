<!--
  The actions for many servers that are at work or have just failed, and the progress that the
  address bar names.
-->
<script lang="ts">
  import { words } from '../../words';
  import { instant } from '../../lib/countdown';
  import type { Page } from '../../lib/dto';
  import { clock } from '../../state/clock.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import type { Batch } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { lazyWithTexts } from './guest/lazy';

  const { hasList }: { hasList: boolean } = $props();

  /** A user who has closed the progress still learns of a failure. */
  const FAILED_SHOWN_MS = 3_600_000;
  /** Updates stay visible for a day, since those of a night are checked the next morning. */
  const UPDATES_SHOWN = { max: 3, ms: 86_400_000 };
  const texts = words.batches;
  const batches = new Polled<Page<Batch>>(() => (hasList ? '/vps-batches' : null), {
    isBusy: ({ items }) => items.some(({ state }) => state === 'running'),
    idleMs: 15_000,
  });
  $effect(() => batches.follow());

  const id = $derived(route.params.get('batch'));
  const progress = lazyWithTexts(() => import('./BatchProgress.svelte'), 'errors');
  $effect(() => {
    if (id) void progress.load();
  });
  const page = $derived(route.params.get('page'));
  const shown = $derived(
    (batches.value?.items ?? []).filter(
      ({ ended_at: at, failed, action }, index) =>
        !at ||
        (index === 0 && failed > 0 && clock.now - instant(at) < FAILED_SHOWN_MS) ||
        (action === 'update' && index < UPDATES_SHOWN.max && clock.now - instant(at) < UPDATES_SHOWN.ms),
    ),
  );
</script>

{#each shown as batch (batch.id)}
  <Remark tone={batch.failed > 0 ? 'warn' : 'plain'}>
    <strong>{texts.titles[batch.action](batch.total)}:</strong>
    {texts.tally(batch.done, batch.total, batch.failed)}
    <a href={route.with({ page, batch: batch.id })}>{texts.showProgress}</a>
  </Remark>
{/each}
{#if id && progress.Component !== null}<progress.Component
    {id}
    onclose={() => route.filter({ page, batch: null, rows: null })}
  />{/if}
