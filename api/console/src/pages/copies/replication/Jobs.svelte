<!-- The jobs of one kind, the next day of all jobs, and the runs of the chosen one. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Page } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Search from '../../../components/Search.svelte';
  import Section from '../../../components/Section.svelte';
  import type { Job } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import { lazyWithTexts } from '../../servers/guest/lazy';
  import JobRow from './JobRow.svelte';
  import { jobsFound } from './jobs';
  import Runs from './Runs.svelte';
  import Strip from './Strip.svelte';

  /** With `site`, only the jobs that copy to it. */
  let {
    kind,
    site = null,
    adding = $bindable(),
  }: { kind: Job['kind']; site?: string | null; adding: boolean } = $props();

  const PER = 10;
  const texts = words.jobs;
  const all = new Polled<Page<Job>>(() => '/schedules', {
    isBusy: ({ items }) => items.some((job) => job.last_run?.state === 'running'),
  });
  $effect(() => all.follow());

  const jobs = $derived(
    (all.value?.items ?? []).filter((job) => job.kind === kind && (site === null || job.to_site === site)),
  );
  const found = $derived(jobsFound(jobs, route.params.get('q') ?? ''));
  const shown = $derived(found.slice((pageIn('jobs') - 1) * PER, pageIn('jobs') * PER));
  /** While they are few, the next day also shows the jobs that this list leaves out. */
  const planned = $derived(all.value !== null && all.value.total <= PER ? all.value.items : shown);
  const chosen = $derived(jobs.find(({ name }) => name === route.params.get('job')) ?? shown[0]);
  const run = $derived(route.params.get('run'));
  const form = new Lazy(() => import('./JobForm.svelte'));
  const panel = lazyWithTexts(() => import('./RunPanel.svelte'), 'tasks');
  let editing = $state.raw<Job | null>(null);

  $effect(() => {
    if (adding || editing !== null) void form.load();
    if (run !== null) void panel.load();
  });

  function close(): void {
    adding = false;
    editing = null;
  }
</script>

<Section title={texts.jobs}>
  <Loading resource={all} />
  {#if jobs.length > 0}<search class="filters" aria-label={texts.jobs}>
      <Search hint={texts.searchHint} />
    </search>{/if}
  {#if found.length > 0}
    <table class="rows" aria-label={texts.jobs}>
      <thead>
        <tr>
          <th>{texts.job}</th><th>{texts.cycle}</th>{#if kind === 'replication'}<th>
              {texts.failover}
            </th>{/if}<th>
            {texts.next}
          </th><th>{texts.last}</th><th><span class="unseen">{words.blocks.actions}</span></th>
        </tr>
      </thead>
      <tbody>
        {#each shown as job (job.name)}<JobRow {job} onedit={() => (editing = job)} />{/each}
      </tbody>
    </table>
    <Pagination name="jobs" total={found.length} per={PER} />
  {:else if jobs.length > 0}
    <EmptyState text={words.blocks.nothing} />
  {:else if all.value !== null}
    <EmptyState text={texts.none} help={site === null ? texts.noneHelp[kind] : texts.noneToSite(site)} />
  {/if}
</Section>

{#if all.value !== null && chosen !== undefined}
  {#if kind === 'replication'}<Strip jobs={planned} now={all.value.now} />{/if}
  <Runs job={chosen} />
  {#if run !== null && panel.Component !== null}<panel.Component job={chosen} id={run} />{/if}
{/if}
{#if (adding || editing !== null) && form.Component !== null}<form.Component
    {kind}
    {site}
    job={editing}
    onclose={close}
  />{/if}
