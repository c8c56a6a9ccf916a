<!-- Brings a deleted server or a removed customer back, perhaps under a new name. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import { sessions } from '../../../state/session.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import type { Started } from '../../compute/dto';
  import { announceTask, announceDone } from '../../compute/writes';

  interface Props {
    kind: 'servers' | 'customers';
    path: string;
    /** The name that it had before its deletion. */
    former: string;
    onclose: () => void;
  }

  const { kind, path, former, onclose }: Props = $props();

  const texts = words.deleted;
  const sending = new Sending();
  let typed = $state(untrack(() => former));

  async function send(): Promise<void> {
    const name = typed.trim();
    const started = await sending.run(() => api.write<Started>('POST', `${path}/undelete`, { name }));
    if (started === null) return;
    if (kind === 'servers') {
      announceTask(name, 'restore', started);
    } else {
      // Forms take their list of customers from the session.
      await sessions.refresh();
      announceDone(name, texts.comesBack(name));
    }
    onclose();
  }
</script>

<DialogForm
  title={texts.undeleteNamed(former)}
  submit={texts.undelete}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>{texts.returns[kind]}</p>
  <Field
    name="name"
    autocapitalize="off"
    label={words.compute.name}
    hint={words.compute.nameHint}
    {sending}
    bind:value={typed}
  />
</DialogForm>
