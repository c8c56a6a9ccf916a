<!--
  The fields for how much a source may store here, and for how long it cannot delete its recovery
  points.
-->
<script lang="ts">
  import { words } from '../../words';
  import type { Sending } from '../../state/sending.svelte';
  import Field from '../../components/Field.svelte';
  import type { Terms } from './sites';

  let { sending, terms = $bindable() }: { sending: Sending; terms: Terms } = $props();

  const texts = words.sites;
</script>

<Field name="quota_bytes" label={texts.quota} hint={texts.quotaHint} {sending} bind:value={terms.quota} />
<Field
  name="keep_days"
  inputmode="numeric"
  label={texts.keepDays}
  hint={texts.keepDaysHint}
  {sending}
  bind:value={terms.days}
/>
