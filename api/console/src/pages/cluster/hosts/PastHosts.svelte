<!--
  The hosts of a past moment: the log knows which belonged to the cluster, and which answered.
-->
<script lang="ts">
  import { words } from '../../../words';
  import type { Host, Page } from '../../../lib/dto';
  import { Resource } from '../../../state/resource.svelte';
  import { may } from '../../../state/session.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { attacksLink, activityOf, search } from './hosts';

  const { query }: { query: string } = $props();

  const texts = words.hosts;
  const past = new Resource<Page<Host>>(() => '/hosts');
  $effect(() => past.follow());
</script>

{#if past.problem !== null}
  <p role="alert"><ErrorMessage text={past.problem.message} /></p>
{:else if past.value !== null}
  <table class="rows" aria-label={texts.title}>
    <thead>
      <tr>
        <th>{texts.host}</th><th>{texts.state}</th><th>{texts.heard}</th><th>
          <span class="unseen">{texts.actions}</span>
        </th>
      </tr>
    </thead>
    <tbody>
      {#each search(past.value.items, query) as host (host.id)}
        {@const activity = activityOf(host)}
        <tr>
          <th scope="row" class="first mono">{host.name}</th>
          <td class:bad={activity === 'silent'}>
            {activity === 'silent'
              ? words.cluster.noAnswer
              : activity === 'excluded'
                ? texts.excluded
                : texts.answers}
          </td>
          <td data-label={texts.heard}>
            {#if host.unknown_since === null}–{:else}<Timestamp at={host.unknown_since} />{/if}
          </td>
          <td class="act">
            {#if may('sip.read')}<a
                class="button small"
                href={attacksLink(host)}
                aria-label={texts.attacksOf(host.name)}
              >
                {texts.attacks}
              </a>{/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/if}

<style>
  table {
    max-width: 860px;
  }

  .bad {
    color: var(--bad);
  }
</style>
