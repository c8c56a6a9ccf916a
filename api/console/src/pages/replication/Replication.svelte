<!-- The jobs that keep copies of servers on other hosts and at sites. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import Act from '../../components/Act.svelte';
  import Head from '../../components/Head.svelte';
  import { mayAct } from '../compute/writes';
  import DefaultsButton from './DefaultsButton.svelte';
  import Jobs from './Jobs.svelte';

  let adding = $state(false);
</script>

<Head title={words.titles.replication}>
  <DefaultsButton />
  {#if mayAct('replication.edit')}<Act kind="main" onclick={() => (adding = true)}>
      <Plus size={16} strokeWidth={1.75} />{words.jobs.add.replication}
    </Act>{/if}
</Head>

<Jobs kind="replication" bind:adding />
