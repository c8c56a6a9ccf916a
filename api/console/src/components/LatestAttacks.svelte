<script lang="ts">
  import { words } from '../words';
  import type { Attack } from '../lib/dto';
  import Address from './Address.svelte';
  import Country from './Country.svelte';
  import TypeBadge from './TypeBadge.svelte';
  import UserAgent from './UserAgent.svelte';
  import Timestamp from './Timestamp.svelte';

  const { attacks }: { attacks: Attack[] } = $props();
</script>

<section>
  <h2 id="latest-attacks">{words.dashboard.latestAttacks}</h2>
  {#if attacks.length === 0}
    <p class="dim">{words.dashboard.noAttacks}</p>
  {:else}
    <table class="rows" aria-labelledby="latest-attacks">
      <thead class="unseen">
        <tr>
          <th>{words.dashboard.attacker}</th><th>{words.blocks.type}</th><th>{words.blocks.userAgent}</th><th>
            {words.dashboard.time}
          </th>
        </tr>
      </thead>
      <tbody>
        {#each attacks as attack (attack.id)}
          <tr>
            <td class="first nowrap">
              <Address address={attack.source} />{#if attack.country !== null}
                <Country code={attack.country} />{/if}
            </td>
            <td><TypeBadge type={attack.type} /></td>
            <td class="cut agent"><UserAgent text={attack.user_agent} known={attack.known_user_agent} /></td>
            <td class="when" title={words.dashboard.seenBy(attack.host.name)}>
              <Timestamp at={attack.at} />
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</section>

<style>
  h2 {
    min-height: 28px;
    margin-bottom: 4px;
  }

  .when {
    padding-inline-end: 0;
    text-align: end;
    white-space: nowrap;
  }

  tbody tr {
    animation: arrive 900ms;
  }

  @keyframes arrive {
    from {
      background: var(--accent-wash);
    }
  }

  @media (max-width: 720px) {
    tr td.agent {
      flex: 1 1 40%;
    }
  }
</style>
