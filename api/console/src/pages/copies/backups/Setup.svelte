<!-- The datasets and the backup jobs. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { attempt } from '../../../state/attempt';
  import { clock } from '../../../state/clock.svelte';
  import type { Polled } from '../../../state/polled.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { route } from '../../../state/route.svelte';
  import { reachesAll } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import type { Dataset, Started } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { reasonOf } from '../../compute/reason';
  import Reason from '../../compute/Reason.svelte';
  import { announceTask, announceDone, mayAct } from '../../compute/writes';
  import { lazyWithTexts } from '../../servers/guest/lazy';
  import Jobs from '../replication/Jobs.svelte';

  let { datasets, adding = $bindable() }: { datasets: Polled<Page<Dataset>>; adding: boolean } = $props();

  const PERIODS = ['last', 'daily', 'weekly', 'monthly'] as const;
  const texts = words.backups;
  const computeTexts = words.compute;
  const form = lazyWithTexts(() => import('./DatasetForm.svelte'), 'repositories');
  /** The dataset of the open form; null for a new one. */
  let editing = $state.raw<Dataset | null>();
  $effect(() => {
    if (editing !== undefined) void form.load();
  });

  function retention(dataset: Dataset): string {
    if (dataset.repository?.never_delete) return texts.keepsAll;
    if (dataset.repository?.refuses_removal) return texts.refusesRemoval;
    const counts = PERIODS.filter((period) => dataset[`keep_${period}`] > 0).map((period) =>
      texts.keeps[period](dataset[`keep_${period}`]),
    );
    return (dataset.keep_recent ? [texts.keepsRecent, ...counts] : counts).join(', ');
  }

  async function verify({ name }: Dataset): Promise<void> {
    const started = await attempt(name, () => api.write<Started>('POST', `/datasets/${name}/check`));
    if (started !== null) announceTask(name, 'tidy_repository', started);
  }

  async function remove({ name, backups, repository }: Dataset): Promise<void> {
    if (
      !(await questions.ask({
        title: computeTexts.named(computeTexts.remove, name),
        text: repository ? texts.removeRepository : texts.removeHelp(backups),
        yes: computeTexts.remove,
        typed: name,
      }))
    )
      return;
    if (
      (await attempt(name, () =>
        api.write('DELETE', `/datasets/${name}?with_backups=${!repository && backups > 0}`),
      )) === null
    )
      return;
    if (route.params.get('dataset') === name) route.filter({ dataset: null });
    announceDone(name, computeTexts.removed(name));
  }
</script>

<Section title={texts.datasets}>
  {#snippet actions()}{#if mayAct('replication.edit')}<ActionButton
        kind="small"
        onclick={() => (editing = null)}
      >
        {texts.add}
      </ActionButton>{/if}{/snippet}
  <Loading resource={datasets} />
  {#if datasets.value?.total === 0}
    <EmptyState text={texts.none} help={texts.noneHelp} />
  {:else if datasets.value !== null}
    <table class="rows" aria-label={texts.datasets}>
      <thead>
        <tr>
          <th>{computeTexts.dataset}</th><th>{texts.keptIn}</th><th>{texts.retention}</th><th>
            {texts.checks}
          </th><th>
            {words.titles.backups}
          </th><th><span class="unseen">{words.blocks.actions}</span></th>
        </tr>
      </thead>
      <tbody>
        {#each datasets.value.items as dataset (dataset.name)}
          <tr>
            <th scope="row" class="wide"><strong>{dataset.name}</strong></th>
            {#if dataset.repository}
              {@const {
                location,
                open,
                with_state: withState,
                state_backed_up_at: at,
                verified_at: verifiedAt,
              } = dataset.repository}
              {@const problem = dataset.repository.damage ?? dataset.repository.problem}
              <td class="wide location">
                <span class="mono">{safeText(location)}</span>
                {#if !open}<div class="dim small">{texts.notOpen}</div>
                {:else if problem === null}<div class="dim small">
                    {texts.verifiedAt(verifiedAt && shortTime(verifiedAt, clock.now))}
                  </div>{/if}
                {#if withState}<div class="dim small">
                    {texts.stateAt(at && shortTime(at, clock.now))}
                  </div>{/if}
                {#if problem !== null}<div class="small problem"><Reason {...reasonOf(problem)} /></div>{/if}
              </td>
            {:else}
              <td>{dataset.host.name} <span class="dim">{dataset.pool}</span></td>
            {/if}
            <td data-label={texts.retention}>{retention(dataset)}</td>
            <td data-label={texts.checks}>{dataset.check ? computeTexts.on : computeTexts.off}</td>
            <td>
              <a href={route.with({ dataset: dataset.name })}>{computeTexts.backups(dataset.backups)}</a>
            </td>
            <td class="act">
              {#if mayAct('replication.edit')}
                {#if dataset.repository?.open}<ActionButton
                    kind="small"
                    label={computeTexts.named(texts.verify, dataset.name)}
                    onclick={() => verify(dataset)}
                  >
                    {texts.verify}
                  </ActionButton>{/if}
                {#if mayAct('storage.edit') && reachesAll()}<ActionButton
                    kind="small"
                    label={computeTexts.named(computeTexts.edit, dataset.name)}
                    onclick={() => (editing = dataset)}
                  >
                    {computeTexts.edit}
                  </ActionButton>{/if}
                <ActionButton
                  kind="small"
                  label={computeTexts.named(computeTexts.remove, dataset.name)}
                  onclick={() => remove(dataset)}
                >
                  {computeTexts.remove}
                </ActionButton>
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</Section>

<Jobs kind="backup" bind:adding />
{#if editing !== undefined && form.Component !== null}<form.Component
    dataset={editing}
    onclose={() => (editing = undefined)}
  />{/if}

<style>
  .location {
    overflow-wrap: anywhere;
  }

  .problem {
    color: var(--bad);
  }
</style>
