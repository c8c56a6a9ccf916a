<!-- The warning for a rate under 25 Mbps, with its cause. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Rate } from './dto';
  import Remark from './Remark.svelte';
  import { size, speed } from './units';

  const { rate, text }: { rate: Rate | null; text: string } = $props();
</script>

{#if rate?.warning}
  <Remark>
    <strong>{text}</strong>
    {words.jobs.causes[rate.limiter](speed(rate.link_mbps), size(rate.bytes))}
  </Remark>
{/if}
