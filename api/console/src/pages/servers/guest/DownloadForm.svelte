<!--
  Copies a file or a folder out of a container, or out of one of its snapshots, recovery points or
  backups.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { fullTime } from '../../../lib/format';
  import { Sending } from '../../../state/sending.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import type { Point } from '../../compute/dto';
  import { refuse } from '../../compute/fields';
  import { savedName } from './paths';
  import { save } from './save';

  const {
    server,
    point = null,
    onclose,
  }: { server: Point['vps']; point?: Point | null; onclose: () => void } = $props();

  const texts = words.guest;
  const sending = new Sending();
  const request = new AbortController();
  $effect(() => () => request.abort());
  let typed = $state('');
  let isArchive = $state(false);

  function download(): Promise<void> {
    const path = typed.trim();
    if (!path.startsWith('/')) refuse('path', texts.notPath(path));
    return save(
      `/vps/${server.id}/files`,
      { path, from: point?.id, archive: isArchive ? 'true' : null },
      savedName(path, isArchive),
      request.signal,
    );
  }

  async function send(): Promise<void> {
    if ((await sending.run(download)) !== null) onclose();
  }
</script>

<DialogForm
  title={texts.downloadFrom(server.name)}
  submit={sending.busy ? texts.downloading : texts.download}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  {#if point !== null}<p>{texts.asOf(fullTime(point.taken_at))}</p>{/if}
  <Field
    name="path"
    autocapitalize="off"
    label={texts.path}
    hint={texts.pathHint}
    {sending}
    bind:value={typed}
  />
  <Checkbox label={texts.asArchive} bind:checked={isArchive} />
</DialogForm>
