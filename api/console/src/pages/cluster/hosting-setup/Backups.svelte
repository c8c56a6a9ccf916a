<!-- The first run's step for backups. It is done when the defaults name a dataset. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { Dataset, DefaultsEffect, HostStorage } from '../../compute/dto';
  import { placesOf } from '../../compute/places';
  import Remark from '../../compute/Remark.svelte';
  import { runAction } from '../../compute/writes';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import { whyNoDefaults } from '../../failover/safety/actions';
  import { lazyDefaults } from '../../failover/safety/lazy';
  import { usableDatasets } from '../../failover/safety/settings';
  import Requirement from './Requirement.svelte';

  const { buttons }: { buttons: Snippet<[boolean]> } = $props();

  const texts = words.setup.backups;
  const storage = new Polled<Page<HostStorage>>(() => '/storage');
  const datasets = new Polled<Page<Dataset>>(() => '/datasets');
  const cluster = new Polled<DefaultsEffect>(() => '/readiness/defaults');
  $effect(() => storage.follow());
  $effect(() => datasets.follow());
  $effect(() => cluster.follow());

  const hasNoPool = $derived(storage.value !== null && placesOf(storage.value.items).size === 0);
  const defaults = $derived(cluster.value?.defaults);
  const best = $derived(usableDatasets(datasets.value?.items ?? [])[0]);
  let open = $state<'dataset' | 'defaults' | null>(null);

  const datasetForm = new Lazy(() => import('../../copies/backups/DatasetForm.svelte'));
  $effect(() => {
    if (open === 'dataset') void datasetForm.load();
  });
  const defaultsForm = lazyDefaults();
  $effect(() => {
    if (open === 'defaults') void defaultsForm.load();
  });

  /**
   * Puts the first dataset into the defaults, but only if the cluster has defaults already.
   * Otherwise the write would choose against the safe ones.
   */
  async function useNewDataset(): Promise<void> {
    open = null;
    // This does not read `datasets`, since the refresh after the form's write may drop its request.
    const added = await api.get<Page<Dataset>>('/datasets').catch(() => null);
    const [backup] = usableDatasets(added?.items ?? []);
    if (backup === undefined || !defaults?.chosen || defaults.backup !== null || whyNoDefaults() !== null)
      return;
    await runAction(texts.daily, texts.named(backup), () =>
      api.write('PUT', '/readiness/defaults', { backup }),
    );
  }
</script>

<p>{texts.about}</p>
<Loading resource={datasets.value === null ? datasets : cluster} />
{#if hasNoPool}<Remark tone="plain">
    {texts.poolFirst} <a href="/setup?step=storage">{words.setup.names.storage}</a>
  </Remark>{/if}
{#if datasets.value !== null && defaults !== undefined}
  {@const { items, total } = datasets.value}
  <Requirement name={words.compute.dataset} isDone={total > 0}>
    <p class="dim">{items.map(({ name }) => name).join(', ') || words.backups.noneHelp}</p>
    {#snippet action()}<ActionButton
        refused={hasNoPool ? texts.poolFirst : null}
        onclick={() => (open = 'dataset')}
      >
        {words.backups.add}
      </ActionButton>{/snippet}
  </Requirement>
  <Requirement name={texts.daily} isDone={defaults.backup !== null}>
    <p class="dim">{defaults.backup === null ? texts.unnamed : texts.named(defaults.backup)}</p>
    {#snippet action()}<ActionButton
        refused={best === undefined ? words.backups.datasetFirst : whyNoDefaults()}
        onclick={() => (open = 'defaults')}
      >
        {texts.choose}
      </ActionButton>{/snippet}
  </Requirement>
{/if}
{@render buttons(Boolean(defaults?.backup))}

{#if open === 'dataset' && datasetForm.Component !== null}<datasetForm.Component
    dataset={null}
    onclose={useNewDataset}
  />{:else if open === 'defaults' && defaultsForm.Component !== null}<defaultsForm.Component
    proposed={best === undefined ? {} : { backup: best }}
    onclose={() => (open = null)}
  />{/if}
