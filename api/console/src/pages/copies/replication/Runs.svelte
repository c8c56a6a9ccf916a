<!-- The runs of a job, the newest first. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import type { Job, Run } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import State from '../../compute/State.svelte';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';
  import { size, speed, took } from '../../compute/units';
  import { rateOf } from './rate';

  const { job }: { job: Job } = $props();

  const texts = words.jobs;
  const computeTexts = words.compute;
  /** A backup job shows its backups below its runs. */
  const per = $derived(job.kind === 'backup' ? 5 : 10);
  const runs = new Polled<Page<Run>>(
    () => `/schedules/${job.name}/runs${api.query({ per, page: pageIn('runs') })}`,
    { isBusy: ({ items }) => items.some(({ state }) => state === 'running') },
  );
  $effect(() => runs.follow());
</script>

<Section title={texts.runsOf(job.name)}>
  <Loading resource={runs} />
  {#if runs.value?.total === 0}
    <EmptyState text={texts.noRuns} />
  {:else if runs.value !== null}
    <table class="rows" aria-label={texts.runsOf(job.name)}>
      <thead>
        <tr>
          <th>{computeTexts.started}</th><th>{computeTexts.state}</th><th>{words.titles.servers}</th><th>
            {computeTexts.duration}
          </th><th>{texts.data}</th><th>{texts.rate}</th>
        </tr>
      </thead>
      <tbody>
        {#each runs.value.items as run (run.id)}
          {@const rate = rateOf(job, run)}
          <tr>
            <th scope="row" class="wide">
              <a href={route.with({ job: job.name, run: run.id })}><Timestamp at={run.started_at} /></a>
            </th>
            <td><State state={run.state} isTask /></td>
            {#if run.skipped_because !== null}
              <td colspan="4" class="dim">{texts.skips[run.skipped_because]}</td>
            {:else}
              <td>{texts.tally(run.completed, run.failed, run.waiting)}</td>
              <td class="tabular" data-label={computeTexts.duration}>{took(run.duration_ms)}</td>
              <td class="tabular">{size(run.bytes)}</td>
              <td class="tabular">
                {rate === null ? '' : speed(rate.mbps)}
                {#if rate?.warning}<span class="small" class:warn={rate.limiter === 'link'}>
                    {texts.limiters[rate.limiter]}
                  </span>{/if}
              </td>
            {/if}
          </tr>
        {/each}
      </tbody>
    </table>
    <Pagination name="runs" total={runs.value.total} {per} />
  {/if}
</Section>

<style>
  span {
    color: var(--dim);
  }

  .warn {
    color: var(--warn-text);
    font-weight: 600;
  }
</style>
