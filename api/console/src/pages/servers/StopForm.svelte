<!-- Stops or restarts a server, at once or at a moment without a call. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { clock } from '../../state/clock.svelte';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Started, Server } from '../compute/dto';
  import { DEFAULT_DEADLINE, whenIdle } from '../compute/spans';
  import WhenIdle from '../compute/WhenIdle.svelte';
  import { whole } from '../compute/fields';
  import { announceTask, announceDone } from '../compute/writes';
  import { forms } from './open-form.svelte';
  import { mayHaveCalls } from './servers';

  const { server, verb, onclose }: { server: Server; verb: 'stop' | 'restart'; onclose: () => void } =
    $props();

  const texts = words.servers;
  const formTexts = words.serverForms;
  const sending = new Sending();
  let grace = $state(untrack(() => String(server.grace_seconds)));
  let deadline = $state<string | null>(untrack(() => (verb === 'restart' ? DEFAULT_DEADLINE : null)));

  async function request(): Promise<void> {
    const body = {
      ...(verb === 'stop' && { grace_seconds: whole('grace', grace, 0, 600) }),
      ...whenIdle(deadline),
    };
    const answer = await api.write<Started>('POST', `/vps/${server.id}/${verb}`, body);
    // A stop is a task only while it waits.
    if (answer.task) return announceTask(server.name, verb, answer);
    forms.deadlines[server.id] = clock.now + Number(grace) * 1000;
    announceDone(server.name, formTexts.stops(server.name));
  }

  async function send(): Promise<void> {
    if ((await sending.run(request)) !== null) onclose();
  }
</script>

<DialogForm
  title={words.compute.named(texts[verb], server.name)}
  submit={texts[verb]}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>{deadline === null ? formTexts.stopHelp : formTexts.stopIdleHelp}</p>
  {#if verb === 'stop'}<Field
      name="grace"
      inputmode="numeric"
      label={texts.grace}
      hint={formTexts.graceHint}
      {sending}
      bind:value={grace}
    />{/if}
  {#if mayHaveCalls(server)}<WhenIdle {sending} calls={server.service.calls} bind:deadline />{/if}
</DialogForm>
