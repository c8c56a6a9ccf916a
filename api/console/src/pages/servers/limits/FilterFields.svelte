<!-- The fields for the address filter of a server, as far as the user may change it. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import type { Sending } from '../../../state/sending.svelte';
  import { isProvider } from '../../../state/session.svelte';
  import LinesField from '../../../components/LinesField.svelte';
  import Select from '../../../components/Select.svelte';
  import { modesFor, type Mode } from './filter';

  /** `hasAddresses` says whether the user has any address to allow or to withdraw. */
  let {
    mode = $bindable(),
    allowed = $bindable(),
    hasAddresses,
    sending,
  }: { mode: Mode; allowed: string; hasAddresses: boolean; sending: Sending } = $props();

  const texts = words.limits;
  const modes = untrack(() => modesFor(mode, isProvider()));
</script>

{#if modes.length > 1}
  <Select
    label={texts.filter}
    hint="{texts.modesHelp[mode]} {isProvider() ? '' : texts.staysOn}"
    bind:value={mode}
  >
    {#each modes as choice (choice)}<option value={choice}>{texts.modes[choice]}</option>{/each}
  </Select>
{/if}
{#if hasAddresses}<LinesField
    name="allowed_addresses"
    label={texts.allowed}
    hint={isProvider() ? texts.allowedHint : texts.allowedOwnHint}
    {sending}
    bind:value={allowed}
  />{/if}
