<!--
  A form that starts a task for each server of a host. If servers are skipped, it then says why.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../words';
  import type { Sending } from '../../state/sending.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import type { HostTasks } from '../compute/dto';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import { announceDone } from '../compute/writes';

  interface Props {
    title: string;
    submit: string;
    refused?: string | null;
    sending: Sending;
    request: () => Promise<HostTasks>;
    onclose: () => void;
    children: Snippet;
  }

  const { title, submit, refused = null, sending, request, onclose, children }: Props = $props();

  const texts = words.failover;
  let answer = $state.raw<HostTasks | null>(null);

  async function send(): Promise<void> {
    const started = await sending.run(request);
    if (started === null) return;
    if (started.tasks.length > 0 || started.skipped.length === 0)
      announceDone(title, `${title}: ${texts.begun(started.tasks.length)}`);
    if (started.skipped.length === 0) onclose();
    else answer = started;
  }
</script>

{#if answer === null}
  <DialogForm
    {title}
    {submit}
    {refused}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={send}
    {onclose}
  >
    {@render children()}
  </DialogForm>
{:else}
  <Dialog {title} {onclose}>
    <p>{texts.begun(answer.tasks.length)} {texts.skipped(answer.skipped.length)}</p>
    <ul>
      {#each answer.skipped as { vps: serverId, name, ...failure } (serverId)}<li>
          <a href="/servers/{serverId}"><strong>{name}</strong></a>
          <Reason {...reasonOf(failure)} />
        </li>{/each}
    </ul>
    <div><button type="button" class="button main" onclick={onclose}>{texts.close}</button></div>
  </Dialog>
{/if}

<style>
  ul {
    display: grid;
    gap: 8px;
    margin-block: 12px 16px;
    overflow-wrap: anywhere;
  }

  div {
    text-align: end;
  }
</style>
