<script lang="ts">
  import { words } from '../../../words';
  import { hosts } from '../../../state/cluster.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Authorities from './Authorities.svelte';
  import Members from './Members.svelte';
  import Projections from './Projections.svelte';
  import QuorumSummary from './QuorumSummary.svelte';
  import Tasks from './Tasks.svelte';

  const cluster = $derived(hosts.cluster);
</script>

<PageHeader title={words.health.title} />

{#if cluster === null}
  <p class="dim loading" aria-busy="true">{words.health.loading}</p>
{:else}
  <QuorumSummary {cluster} />
  <Members {cluster} />
  <Projections />
  <Tasks />
  <Authorities {cluster} />
{/if}

<style>
  .loading {
    padding-top: 24px;
  }
</style>
