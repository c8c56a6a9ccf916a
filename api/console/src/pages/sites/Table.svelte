<!-- The sites of one role. -->
<script lang="ts">
  import { words } from '../../words';
  import Timestamp from '../../components/Timestamp.svelte';
  import type { Site } from '../compute/dto';
  import { space, takenOver } from './sites';
  import SiteState from './SiteState.svelte';

  const { role, sites }: { role: Site['role']; sites: readonly Site[] } = $props();

  const texts = words.sites;
  const isTarget = $derived(role === 'target');
  const last = $derived(isTarget ? texts.parts.replication : texts.space);
</script>

<table class="rows" aria-label={isTarget ? texts.targets : texts.sources}>
  <thead>
    <tr>
      <th>{isTarget ? texts.site : texts.source}</th><th>{words.compute.state}</th><th>
        {words.titles.servers}
      </th><th>{texts.newest}</th><th>{last}</th>
    </tr>
  </thead>
  <tbody>
    {#each sites as site (site.name)}
      {@const away = takenOver(site).length}
      <tr>
        <th scope="row" class="wide">
          <a href="/sites/{site.name}"><strong>{site.name}</strong></a>
          <div class="dim small">{site.address ?? site.host?.name}</div>
        </th>
        <td><SiteState state={site.state} /></td>
        <td>
          {words.compute.servers(site.servers.length)}{#if away > 0}<div class="small warn">
              {texts.takenOver(away)}
            </div>{/if}
        </td>
        <td class="wide" data-label={texts.newest}>
          {#if site.newest_point_at === null}<span class="dim">{texts.noneYet}</span>{:else}<Timestamp
              at={site.newest_point_at}
            />{/if}
        </td>
        <td class="wide tabular" data-label={last}>
          {#if !isTarget}{space(site.used_bytes ?? 0, site.quota_bytes)}
          {:else}<a href="/sites/{site.name}?part=replication">
              {site.jobs.join(', ') || words.jobs.add.replication}
            </a>{/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  /* The columns of both tables line up. */
  table {
    table-layout: fixed;
    overflow-wrap: anywhere;
  }

  .warn {
    color: var(--warn-text);
  }
</style>
