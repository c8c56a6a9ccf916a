<!-- Datasets, the jobs that fill them, and the backups in them. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import type { Page } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import { may } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import BackupList from '../BackupList.svelte';
  import type { Dataset } from '../../compute/dto';
  import { mayAct } from '../../compute/writes';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import DefaultsButton from '../replication/DefaultsButton.svelte';

  const datasets = new Polled<Page<Dataset>>(() => (may('host.read') ? '/datasets' : null));
  $effect(() => datasets.follow());

  /** Customers see only their backups, so this part is loaded on demand. */
  const setup = new Lazy(() => import('./Setup.svelte'));
  $effect(() => {
    if (may('host.read')) void setup.load();
  });
  let adding = $state(false);
</script>

<PageHeader title={words.titles.backups}>
  <DefaultsButton />
  {#if mayAct('replication.edit') && may('host.read')}
    <ActionButton
      kind="main"
      refused={datasets.value?.total === 0 ? words.backups.datasetFirst : null}
      onclick={() => (adding = true)}
    >
      <Plus size={16} strokeWidth={1.75} />{words.jobs.add.backup}
    </ActionButton>
  {/if}
</PageHeader>

{#if may('host.read')}
  {#if setup.Component === null}<p aria-busy="true"></p>{:else}<setup.Component {datasets} bind:adding />{/if}
{/if}
<BackupList datasets={datasets.value?.items ?? []} />
