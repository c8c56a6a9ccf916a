<!-- The fields for the name servers and the NAT of a network. -->
<script lang="ts" module>
  export const addressesIn = (text: string): string[] => text.match(/[^\s,;]+/g) ?? [];
</script>

<script lang="ts">
  import { words } from '../../../words';
  import type { Sending } from '../../../state/sending.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import Field from '../../../components/Field.svelte';

  /** Only a network whose bridge the hosts make can have NAT. */
  let {
    dns = $bindable(),
    nat = $bindable(),
    canHaveNat,
    sending,
  }: { dns: string; nat: boolean; canHaveNat: boolean; sending: Sending } = $props();

  const texts = words.storage;
</script>

<Field name="dns" label={texts.dns} hint={texts.dnsHint} {sending} bind:value={dns} />
{#if canHaveNat}<Checkbox label={texts.natOn} bind:checked={nat} />{/if}
