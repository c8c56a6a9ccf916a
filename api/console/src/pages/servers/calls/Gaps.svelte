<!-- Why calls or messages may be missing. -->
<script lang="ts">
  import { words } from '../../../words';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { may } from '../../../state/session.svelte';
  import Remark from '../../compute/Remark.svelte';
  import type { Gap } from './dto';

  const { gaps }: { gaps: readonly Gap[] } = $props();

  const texts = words.calls;
</script>

{#each gaps as { code, host, since, until, count }, index (index)}
  {@const isChosen = code === 'off' || code === 'messages_off'}
  <Remark tone={isChosen ? 'plain' : 'warn'}>
    {texts.gaps[code](host || texts.aHost, count)}
    {#if since && until}{texts.gapBetween(shortTime(since, clock.now), shortTime(until, clock.now))}
    {:else if until}{texts.gapUntil(shortTime(until, clock.now))}{/if}
    {#if isChosen && may('host.read')}<a href="/settings/calls">{words.titles.callRetention}</a>{/if}
  </Remark>
{/each}
