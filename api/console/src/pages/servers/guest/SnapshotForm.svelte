<!-- Takes a snapshot of a server. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import type { Started, Server } from '../../compute/dto';
  import { announceTask } from '../../compute/writes';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const texts = words.guest;
  const sending = new Sending();
  let label = $state('');

  async function send(): Promise<void> {
    const started = await sending.run(() =>
      api.write<Started>('POST', `/vps/${server.id}/snapshots`, { label: label.trim() }),
    );
    if (started === null) return;
    announceTask(server.name, 'snapshot', started);
    onclose();
  }
</script>

<DialogForm
  title={texts.snapshotOf(server.name)}
  submit={texts.take}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field
    name="label"
    autocapitalize="off"
    placeholder="before-upgrade"
    label={texts.label}
    hint={words.compute.nameHint}
    {sending}
    bind:value={label}
  />
</DialogForm>
