<!--
  The fields for the addresses that a network gives, who reaches it, who may use it, and whether it
  reaches the console.
-->
<script lang="ts">
  import { words } from '../../../words';
  import type { Sending } from '../../../state/sending.svelte';
  import { isProvider, ownCustomers } from '../../../state/session.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import CheckboxGroup from '../../../components/CheckboxGroup.svelte';
  import Field from '../../../components/Field.svelte';
  import type { Policy } from './policy';

  let {
    policy = $bindable(),
    otherCustomers,
    isShared,
    sending,
  }: { policy: Policy; isShared: boolean; otherCustomers: readonly string[]; sending: Sending } = $props();

  const texts = words.storage;
</script>

<Field
  name="give"
  autocapitalize="off"
  label={texts.give}
  hint={texts.giveHint}
  {sending}
  bind:value={policy.give}
/>
{#if otherCustomers.length > 0}<CheckboxGroup
    legend={texts.openTo}
    hint={texts.openToHint}
    names={otherCustomers}
    bind:chosen={policy.open_to}
  />{/if}
{#if isShared}
  <Checkbox
    label={texts.offerToEveryone}
    bind:checked={() => policy.offered_to.includes('all'), (all) => (policy.offered_to = all ? ['all'] : [])}
  />
  {#if !policy.offered_to.includes('all') && ownCustomers().length > 0}<CheckboxGroup
      legend={texts.offerTo}
      hint={texts.offerToHint}
      names={ownCustomers()}
      bind:chosen={policy.offered_to}
    />{/if}
{/if}
<Checkbox label={texts.reachConsole} bind:checked={policy.reaches_console} />
{#if isProvider()}
  <Field
    name="reaches"
    autocapitalize="off"
    label={texts.reach}
    hint={texts.reachHint}
    {sending}
    bind:value={policy.reaches}
  />
{/if}
