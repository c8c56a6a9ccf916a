<!-- Stops a server, which gets some time to do so by itself. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { clock } from '../../state/clock.svelte';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Vps } from '../compute/dto';
  import { done, whole } from '../compute/writes';
  import { forms } from './asked.svelte';

  const { vps, onclose }: { vps: Vps; onclose: () => void } = $props();

  const say = words.vps;
  const sending = new Sending();
  let grace = $state(untrack(() => String(vps.grace_seconds)));

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('POST', `/vps/${vps.id}/stop`, { grace_seconds: whole('grace', grace, 0, 600) }))) === null) return;
    forms.deadlines[vps.id] = clock.now + Number(grace) * 1000;
    done(vps.name, say.stops(vps.name));
    onclose();
  }
</script>

<DialogForm title={words.compute.named(say.stop, vps.name)} submit={say.stop} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  <p>{say.stopMore}</p>
  <Field name="grace" inputmode="numeric" label={say.grace} hint={say.graceHint} {sending} bind:value={grace} />
</DialogForm>
