<!-- The fields for the addresses that a network gives, who reaches it, and whether it reaches the console. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Sending } from '../../state/sending.svelte';
  import Check from '../../components/Check.svelte';
  import Checks from '../../components/Checks.svelte';
  import Field from '../../components/Field.svelte';
  import type { Policy } from './policy';

  let { policy = $bindable(), strangers, sending }: { policy: Policy; strangers: readonly string[]; sending: Sending } = $props();

  const say = words.storage;
</script>

<Field name="give" autocapitalize="off" label={say.give} hint={say.giveHint} {sending} bind:value={policy.give} />
{#if strangers.length > 0}<Checks legend={say.openTo} hint={say.openToHint} names={strangers} bind:chosen={policy.open_to} />{/if}
<Check label={say.reachConsole} bind:checked={policy.reaches_console} />
