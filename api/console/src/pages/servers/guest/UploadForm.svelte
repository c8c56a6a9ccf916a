<!-- Copies a file into a container. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { safeText } from '../../../lib/text';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import type { Server } from '../../compute/dto';
  import { refuse } from '../../compute/fields';
  import { announceDone } from '../../compute/writes';
  import { targetPath } from './paths';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const id = $props.id();
  const texts = words.guest;
  const sending = new Sending();
  const request = new AbortController();
  $effect(() => () => request.abort());
  let files = $state<FileList | null>(null);
  let typed = $state('/root/');

  async function upload(): Promise<void> {
    const file = files?.[0] ?? refuse('file', texts.noFile);
    const path = targetPath(typed.trim(), file.name);
    if (!path.startsWith('/')) refuse('path', texts.notPath(path));
    await api.upload('PUT', `/vps/${server.id}/files`, { path }, file, request.signal);
    announceDone(server.name, texts.uploaded(safeText(path), server.name));
  }

  async function send(): Promise<void> {
    if ((await sending.run(upload)) !== null) onclose();
  }
</script>

<DialogForm
  title={texts.uploadTo(server.name)}
  submit={sending.busy ? texts.uploading : texts.upload}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <div>
    <label for={id}>{texts.file}</label>
    <input {id} type="file" class="field" aria-invalid={sending.isWrong('file')} bind:files />
  </div>
  <Field
    name="path"
    autocapitalize="off"
    label={texts.path}
    hint={texts.targetHint}
    {sending}
    bind:value={typed}
  />
</DialogForm>
