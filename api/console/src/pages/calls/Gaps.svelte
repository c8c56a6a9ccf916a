<!-- Why calls or messages may be missing. -->
<script lang="ts">
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { may } from '../../state/session.svelte';
  import Remark from '../compute/Remark.svelte';
  import type { Gap } from './dto';

  const { gaps }: { gaps: readonly Gap[] } = $props();

  const say = words.calls;
</script>

{#each gaps as { code, host, since, until, count }, place (place)}
  {@const isChosen = code === 'off' || code === 'messages_off'}
  <Remark tone={isChosen ? 'plain' : 'warn'}>
    {say.gaps[code](host || say.aHost, count)}
    {#if since && until}{say.gapBetween(shortTime(since, clock.now), shortTime(until, clock.now))}
    {:else if until}{say.gapUntil(shortTime(until, clock.now))}{/if}
    {#if isChosen && may('host.read')}<a href="/settings/calls">{words.titles.callRetention}</a>{/if}
  </Remark>
{/each}
