<!-- The telephone systems at which an address is a known source. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Explanation } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import AttackedSystem from '../../../components/AttackedSystem.svelte';
  import { reasonOf } from '../known-sources/reason';

  const { explanation }: { explanation: Explanation } = $props();
</script>

<section>
  <h2>{words.knownSources.knownSource}</h2>
  <ul>
    {#each explanation.standing as row (row.system)}
      <li>
        <span>{reasonOf(row)}</span>
        {#if row.system !== null}<AttackedSystem
            address={row.system}
            name={row.system_name}
            customer={row.customer}
          />{/if}
        <time class="dim" datetime={row.until}>
          {words.knownSources.untilTime(shortTime(row.until, clock.now))}
        </time>
      </li>
    {/each}
  </ul>
  <p class="small">
    <a href="/partners?q={encodeURIComponent(explanation.address)}">{words.knownSources.showList}</a>
  </p>
</section>

<style>
  li {
    display: flex;
    flex-wrap: wrap;
    gap: 2px 16px;
    padding-block: 8px;
    border-bottom: 1px solid var(--line);
  }

  li span {
    flex: 1 1 280px;
  }

  p {
    padding-top: 8px;
  }
</style>
