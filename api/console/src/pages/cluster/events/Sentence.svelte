<!-- An event as a sentence. The address that it is about is a link with its menu. -->
<script lang="ts">
  import { safeText } from '../../../lib/text';
  import Address from '../../../components/Address.svelte';
  import { hostName } from './names';
  import { splitAtSubject, describeEvent, type EntryEvent } from './entries';

  const { event }: { event: EntryEvent } = $props();

  const parts = $derived(splitAtSubject(event, describeEvent(event, hostName)));
</script>

<bdi>{safeText(parts.before)}</bdi>{#if parts.subject !== null}<Address address={parts.subject} /><bdi>
    {safeText(parts.after)}
  </bdi>{/if}
