<!-- The moves that would spread the servers better, and the button that makes them. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { safeText } from '../../../lib/text';
  import { Polled } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import Field from '../../../components/Field.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { Balance, HostTasks } from '../../compute/dto';
  import { deadlineOf } from '../../compute/spans';
  import WholeHostForm from '../WholeHostForm.svelte';

  const { onclose }: { onclose: () => void } = $props();

  const texts = words.safety;
  const sending = new Sending();
  const balance = new Polled<Balance>(() => '/balance');
  $effect(() => balance.follow());

  const moves = $derived(balance.value?.moves ?? []);
  // This is the longest deadline that the API takes, since no move here justifies cutting a call.
  let deadline = $state('24h');
</script>

<WholeHostForm
  title={texts.balance}
  submit={texts.move(moves.length)}
  refused={moves.length > 0 ? null : balance.value === null ? '' : texts.balanced}
  {sending}
  request={() => api.write<HostTasks>('POST', '/balance', { deadline_seconds: deadlineOf(deadline) })}
  {onclose}
>
  <Loading resource={balance} />
  {#if moves.length > 0}
    <p>{texts.balanceHelp}</p>
    <ul aria-label={texts.moves}>
      {#each moves as { vps: serverId, name, from, to, reason } (serverId)}
        <li>
          <strong>{safeText(name)}</strong>
          {safeText(from.name)} → {safeText(to.name)}
          <div class="dim small">{texts.moveReasons[reason]}</div>
        </li>
      {/each}
    </ul>
    <Field
      name="deadline_seconds"
      autocapitalize="off"
      label={words.compute.deadline}
      hint={words.compute.deadlineHint}
      {sending}
      bind:value={deadline}
    />
  {:else if balance.value !== null}<p>{texts.balanced}</p>{/if}
</WholeHostForm>

<style>
  li {
    padding-block: 6px;
    border-top: 1px solid var(--line);
    overflow-wrap: anywhere;
  }

  strong {
    margin-inline-end: 8px;
  }
</style>
