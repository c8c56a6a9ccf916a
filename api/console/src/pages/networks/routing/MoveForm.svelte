<!-- Another address for all forwards of a server, or for those that it has lost. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import type { Server } from '../../compute/dto';
  import { given } from '../../compute/fields';
  import Remark from '../../compute/Remark.svelte';
  import { announceDone } from '../../compute/writes';

  const { server, title, onclose }: { server: Server; title: string; onclose: () => void } = $props();

  const texts = words.routing;
  const sending = new Sending();
  let at = $state('');

  async function send(): Promise<void> {
    await api.write('POST', `/vps/${server.id}/move-forwards`, { at: given(at) });
    announceDone(server.name, texts.moved(server.name));
    onclose();
  }
</script>

<DialogForm
  {title}
  submit={title}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={() => sending.run(send)}
  {onclose}
>
  <Field
    name="at"
    autocapitalize="off"
    first
    label={texts.at}
    hint={texts.atHint}
    {sending}
    bind:value={at}
  />
  <Remark>{texts.moveHelp} {texts.restarts}</Remark>
</DialogForm>
