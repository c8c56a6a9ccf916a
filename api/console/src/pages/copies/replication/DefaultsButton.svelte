<!-- The button of the job pages that opens the cluster's defaults. -->
<script lang="ts">
  import { words } from '../../../words';
  import { may, reachesAll } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import { mayAct } from '../../compute/writes';
  import { lazyDefaults } from '../../failover/safety/lazy';

  const form = lazyDefaults();
  let isFormOpen = $state(false);
  $effect(() => {
    if (isFormOpen) void form.load();
  });
</script>

{#if mayAct('replication.edit') && may('host.read') && reachesAll()}<ActionButton
    onclick={() => (isFormOpen = true)}
  >
    {words.jobs.changeDefaults}
  </ActionButton>{/if}
{#if isFormOpen && form.Component !== null}<form.Component onclose={() => (isFormOpen = false)} />{/if}
