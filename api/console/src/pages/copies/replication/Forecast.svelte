<!-- What a link carries, and how long the first copy will take. -->
<script lang="ts">
  import { words } from '../../../words';
  import { duration } from '../../../lib/countdown';
  import type { Measured } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';
  import { readWhole, size, speed } from '../../compute/units';
  import type { Draft } from './draft';

  const { measured, draft }: { measured: Measured; draft: Draft } = $props();

  const LOW_MBPS = 25;
  const texts = words.jobs;
  const mbps = $derived(measured.rate.link_mbps);
  const bytes = $derived(measured.first_copy_bytes);
  const limit = $derived(readWhole(draft.limit, 1, Infinity) ?? Infinity);
  const seconds = $derived(Math.max(measured.first_copy_seconds ?? 0, ((bytes ?? 0) * 8) / 1e6 / limit));
</script>

<Remark tone={mbps < LOW_MBPS ? 'warn' : 'plain'}>
  <p>{texts.carries(measured.from.name, measured.to.name, speed(mbps))}</p>
  {#if mbps < LOW_MBPS}<p><strong>{texts.underLow}</strong></p>{/if}
  {#if bytes !== null}<p>{texts.firstReplication(size(bytes), duration(seconds * 1000))}</p>{/if}
  {#if seconds > draft.every * 60}<p>{texts.longerThanCycle}</p>{/if}
</Remark>
