<!-- The first run's step for a dataset and a backup job. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../words';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import Act from '../../components/Act.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { Dataset, HostStorage, Job } from '../compute/dto';
  import { placesOf } from '../compute/places';
  import Remark from '../compute/Remark.svelte';
  import { Later } from '../dashboard/later.svelte';
  import Need from './Need.svelte';

  const { buttons }: { buttons: Snippet<[boolean]> } = $props();

  const say = words.setup.backups;
  const storage = new Polled<Page<HostStorage>>(() => '/storage');
  const datasets = new Polled<Page<Dataset>>(() => '/datasets');
  const schedules = new Polled<Page<Job>>(() => '/schedules');
  $effect(() => storage.follow());
  $effect(() => datasets.follow());
  $effect(() => schedules.follow());

  const hasNoPool = $derived(storage.value !== null && placesOf(storage.value.items).size === 0);
  const jobs = $derived((schedules.value?.items ?? []).filter(({ kind }) => kind === 'backup'));
  let adding = $state<'dataset' | 'job' | null>(null);
  const onclose = () => (adding = null);

  const datasetForm = new Later(() => import('../backups/DatasetForm.svelte'));
  $effect(() => (adding === 'dataset' ? void datasetForm.load() : undefined));
  const jobForm = new Later(() => import('../replication/JobForm.svelte'));
  $effect(() => (adding === 'job' ? void jobForm.load() : undefined));
</script>

<p>{say.about}</p>
<Loading of={datasets.value === null ? datasets : schedules} />
{#if hasNoPool}<Remark tone="plain">
    {say.poolFirst} <a href="/setup?step=storage">{words.setup.names.storage}</a>
  </Remark>{/if}
{#if datasets.value !== null && schedules.value !== null}
  {@const { items, total } = datasets.value}
  <Need name={words.compute.dataset} isDone={total > 0}>
    <p class="dim">{items.map(({ name }) => name).join(', ') || words.backups.noneMore}</p>
    {#snippet action()}<Act refused={hasNoPool ? say.poolFirst : null} onclick={() => (adding = 'dataset')}>
        {words.backups.add}
      </Act>{/snippet}
  </Need>
  <Need name={say.job} isDone={jobs.length > 0}>
    <p class="dim">
      {jobs.map(({ name, every_minutes: minutes }) => `${name}: ${words.jobs.every(minutes)}`).join(', ') ||
        words.jobs.noneMore.backup}
    </p>
    {#snippet action()}<Act
        refused={total === 0 ? words.backups.datasetFirst : null}
        onclick={() => (adding = 'job')}
      >
        {words.jobs.add.backup}
      </Act>{/snippet}
  </Need>
{/if}
{@render buttons(jobs.length > 0)}

{#if adding === 'dataset' && datasetForm.Component !== null}<datasetForm.Component
    dataset={null}
    {onclose}
  />{:else if adding === 'job' && jobForm.Component !== null}<jobForm.Component
    kind="backup"
    job={null}
    site={null}
    {onclose}
  />{/if}
