<!-- Another MAC address, now or at the next start. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Server } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { announceDone } from '../compute/writes';
  import { flawOf, newMac, readMac } from './mac';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const texts = words.servers;
  const formTexts = words.serverForms;
  const sending = new Sending();
  const canBeLive = $derived(server.state === 'running' && server.engine === 'lxc');
  let typed = $state(untrack(() => server.mac ?? ''));
  let live = $state(false);

  /** While the user types, only a whole address is judged. */
  function check(): void {
    const flaw = flawOf(typed);
    if (flaw === null || flaw === 'form') sending.problem = null;
    else sending.refuse('mac', formTexts.flaws[flaw](typed));
  }

  function generate(): void {
    typed = newMac(crypto.getRandomValues(new Uint8Array(5)));
    check();
  }

  async function send(): Promise<void> {
    const flaw = flawOf(typed);
    if (flaw !== null) return sending.refuse('mac', formTexts.flaws[flaw](typed));
    if (
      (await sending.run(() => api.write('PUT', `/vps/${server.id}/mac`, { mac: readMac(typed), live }))) ===
      null
    ) {
      if (sending.problem?.code === 'mac_in_use') sending.refuse('mac', sending.message);
      return;
    }
    announceDone(server.name, live ? formTexts.macLive : formTexts.macSaved);
    onclose();
  }
</script>

<DialogForm
  title={formTexts.macOf(server.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field
    name="mac"
    class="field mono"
    autocapitalize="off"
    label={texts.mac}
    hint={texts.macKept}
    {sending}
    bind:value={
      () => typed,
      (text) => {
        typed = text;
        check();
      }
    }
  />
  <p><button type="button" class="button small" onclick={generate}>{formTexts.generate}</button></p>
  {#if canBeLive}<Checkbox label={formTexts.live} bind:checked={live} />{:else}<p>
      {formTexts.atNextStart}
    </p>{/if}
  <Remark>{formTexts.licence}</Remark>
</DialogForm>
