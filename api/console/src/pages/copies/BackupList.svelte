<!--
  The backups of all servers, of a customer's or of one, in the dataset that the address bar names.
-->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import QuerySelect from '../../components/QuerySelect.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import type { Dataset, Point } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import Points from './Points.svelte';
  import Pagination, { pageIn } from '../compute/Pagination.svelte';

  const {
    server = null,
    customer = null,
    datasets,
  }: { server?: string | null; customer?: string | null; datasets: readonly Dataset[] } = $props();

  const PER = 20;
  const texts = words.compute;
  const dataset = $derived(route.params.get('dataset'));
  const backups = new Polled<Page<Point>>(
    () =>
      `/backups${api.query({ dataset, vps: server, partition: customer, per: PER, page: pageIn('page') })}`,
  );
  $effect(() => backups.follow());

  // A user who may not list the datasets knows those of the backups.
  const names = $derived(
    new Set([
      ...datasets.map(({ name }) => name),
      ...(backups.value?.items ?? []).map(({ keeper }) => keeper),
      dataset,
    ]),
  );
  const choices = $derived(
    [...names].filter((name) => name !== null).map((name) => ({ value: name, text: name })),
  );
</script>

<Section
  title={server === null && customer === null ? texts.kept : words.titles.backups}
  about={backups.value?.total ? texts.backups(backups.value.total) : ''}
>
  {#snippet actions()}
    {#if choices.length > 0}<QuerySelect
        name="dataset"
        label={texts.dataset}
        shown
        choices={[{ value: '', text: texts.allDatasets }, ...choices]}
      />{/if}
  {/snippet}
  <Loading resource={backups} />
  {#if backups.value?.total === 0}
    <EmptyState
      text={dataset === null ? texts.noBackups : texts.noBackupsIn(dataset)}
      help={texts.noBackupsHelp}
    />
  {:else if backups.value !== null}
    <Points points={backups.value.items} label={words.titles.backups} isMixed={server === null} />
    <Pagination name="page" total={backups.value.total} per={PER} />
  {/if}
</Section>
