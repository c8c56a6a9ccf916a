<!-- The choice to wait for a moment without a call, and until when. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Sending } from '../../state/sending.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import Field from '../../components/Field.svelte';
  import { DEFAULT_DEADLINE } from './spans';

  /**
   * `deadline` is null if the work does not wait. `calls` counts the calls in progress, if they are
   * known.
   */
  let {
    sending,
    calls = null,
    deadline = $bindable(),
  }: { sending: Sending; calls?: number | null; deadline: string | null } = $props();

  const texts = words.compute;
</script>

<div>
  <Checkbox
    label={texts.whenIdle}
    bind:checked={() => deadline !== null, (waits) => (deadline = waits ? DEFAULT_DEADLINE : null)}
  />
  {#if calls !== null}<p class="dim small">{texts.callsNow(calls)}</p>{/if}
</div>
{#if deadline !== null}<Field
    name="deadline_seconds"
    autocapitalize="off"
    label={texts.deadline}
    hint={texts.deadlineHint}
    {sending}
    bind:value={deadline}
  />{/if}

<style>
  p {
    padding-inline-start: 24px;
  }
</style>
