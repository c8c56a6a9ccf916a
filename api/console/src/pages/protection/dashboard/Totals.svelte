<!-- How many attacks there were, and how many addresses are blocked now. -->
<script lang="ts">
  import { words } from '../../../words';
  import { attacksLink, chosen } from '../../../lib/dashboard-range';
  import type { Summary } from '../../../lib/dto';
  import { formatNumber } from '../../../lib/format';
  import { route } from '../../../state/route.svelte';
  import LargeNumbers from './LargeNumbers.svelte';

  /** `inRange` counts the attacks of the chosen range. It is null until they are known. */
  const { summary, inRange }: { summary: Summary; inRange: number | null } = $props();

  const range = $derived(chosen(route.params));
  const now = $derived(summary.blocked_now);
  const blocked = $derived(now.dynamic + now.soft + now.denied);
</script>

<LargeNumbers>
  {#if range !== '1h'}
    <div>
      <dt>{range === null ? words.dashboard.attacksBetween : words.dashboard.attacksIn[range]}</dt>
      <dd><a href={attacksLink(route.params)}>{inRange === null ? '…' : formatNumber(inRange)}</a></dd>
    </div>
  {/if}
  <div>
    <dt>{words.dashboard.attacksLastHour}</dt>
    <dd><a href="/attacks?range=1h">{formatNumber(summary.attacks.last_hour)}</a></dd>
  </div>
  <div>
    <dt>
      {words.dashboard.blockedNow}
      <span class="split small">
        <a href="/blocks?sanction=block" title={words.dashboard.dynamicTitle}>
          {words.dashboard.dynamic(now.dynamic)}
        </a>
        <a href="/blocks?sanction=soft-block" title={words.dashboard.softTitle}>
          {words.dashboard.soft(now.soft)}
        </a>
        <a href="/blocks?sanction=permanent" title={words.dashboard.deniedTitle}>
          {words.dashboard.denied(now.denied)}
        </a>
        {#if now.provisional}<span title={words.dashboard.provisionalTitle}>
            {words.dashboard.provisional(now.provisional)}
          </span>{/if}
      </span>
    </dt>
    <dd><a href="/blocks">{formatNumber(blocked)}</a></dd>
  </div>
</LargeNumbers>
