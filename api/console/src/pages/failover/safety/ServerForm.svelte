<!-- A server's own settings for replicas, failover, backups and its place. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import type { Server } from '../../compute/dto';
  import { announceDone } from '../../compute/writes';
  import Fields from './Fields.svelte';
  import { differences, namesIn, type Choice } from './settings';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const texts = words.safety;
  const sending = new Sending();
  const { copy_every, failover, backup, apart_from, together_with } = untrack(() => server.safety);
  const before: Choice = { copy_every, failover, backup };
  let draft = $state({ ...before });
  let apart = $state(apart_from.join(', '));
  let together = $state(together_with.join(', '));

  async function send(): Promise<void> {
    const change = differences(
      { ...before, apart_from, together_with },
      { ...draft, apart_from: namesIn(apart), together_with: namesIn(together) },
    );
    if (Object.keys(change).length === 0) return onclose();
    if ((await sending.run(() => api.write('PATCH', `/vps/${server.id}`, change))) === null) return;
    announceDone(server.name, words.compute.saved(server.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.settingsOf(server.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p class="dim">{texts.jobsFirst}</p>
  <Fields isOfServer bind:draft />
  <Field
    name="apart_from"
    autocapitalize="off"
    label={texts.apart}
    hint={texts.apartHint}
    {sending}
    bind:value={apart}
  />
  <Field
    name="together_with"
    autocapitalize="off"
    label={texts.together}
    hint={texts.togetherHint}
    {sending}
    bind:value={together}
  />
</DialogForm>
