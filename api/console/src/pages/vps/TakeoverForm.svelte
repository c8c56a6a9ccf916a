<!-- Starts a server from a recovery point, on the host that has it. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { fullTime } from '../../lib/format';
  import { Sending } from '../../state/sending.svelte';
  import { may } from '../../state/session.svelte';
  import Check from '../../components/Check.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Point, Started, Vps } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { began, refuse } from '../compute/writes';

  const { vps, point, onclose }: { vps: Vps; point: Point; onclose: () => void } = $props();

  const say = words.vps;
  const sending = new Sending();
  let reason = $state('');
  let isOff = $state(false);
  let typed = $state('');

  function request() {
    if (typed.trim() !== vps.name) refuse('typed', words.ask.type(vps.name));
    return { to: point.host.id, point: point.id, source_is_off: isOff, reason: reason.trim() };
  }

  async function send(): Promise<void> {
    const started = await sending.run(() => api.write<Started>('POST', `/vps/${vps.id}/takeover`, request()));
    if (started === null) return;
    began(vps.name, 'takeover', started);
    onclose();
  }
</script>

<DialogForm title={say.takeOverOn(vps.name, point.host.name)} submit={say.takeOver} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  <p>{say.takeOverMore(vps.host.name, fullTime(point.taken_at))}</p>
  <p class="dim">{say.macKept}</p>
  <Field name="reason" label={say.reason} hint={say.reasonHint} {sending} bind:value={reason} />
  {#if may('vps.takeover.force')}<Check label={say.sourceIsOff(vps.host.name)} bind:checked={isOff} />{/if}
  {#if isOff}<Remark tone="bad">{say.sourceIsOffMore}</Remark>{/if}
  <Field name="typed" autocapitalize="off" label={words.ask.type(vps.name)} {sending} bind:value={typed} />
</DialogForm>
