<!-- The jobs that keep replicas of servers on other hosts and at sites. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import ActionButton from '../../../components/ActionButton.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import { mayAct } from '../../compute/writes';
  import DefaultsButton from './DefaultsButton.svelte';
  import Jobs from './Jobs.svelte';

  let adding = $state(false);
</script>

<PageHeader title={words.titles.replication}>
  <DefaultsButton />
  {#if mayAct('replication.edit')}<ActionButton kind="main" onclick={() => (adding = true)}>
      <Plus size={16} strokeWidth={1.75} />{words.jobs.add.replication}
    </ActionButton>{/if}
</PageHeader>

<Jobs kind="replication" bind:adding />
