<!-- Saves a server, or one of its snapshots, recovery points or backups, as one file. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { fullTime } from '../../../lib/format';
  import { toasts } from '../../../state/toasts.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import type { Point } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';
  import { startDownload } from '../guest/save';

  const {
    server,
    point = null,
    onclose,
  }: { server: Point['vps']; point?: Point | null; onclose: () => void } = $props();

  const texts = words.archives;

  /**
   * An export is too large to hold in the page, and too costly to start twice. The host names the
   * file.
   */
  function download(): void {
    startDownload(
      api.download(point === null ? `/vps/${server.id}/export` : `/points/${point.id}/export`, { at: null }),
      '',
    );
    toasts.show(server.name, texts.downloads(server.name));
    onclose();
  }
</script>

<DialogForm
  title={words.compute.named(words.compute.export, server.name)}
  submit={texts.download}
  onsubmit={download}
  {onclose}
>
  <p>
    {point === null
      ? texts.exportsNow(server.name)
      : texts.exportsPoint(server.name, fullTime(point.taken_at))}
    {texts.exportHelp}
  </p>
  <Remark>{texts.notEncrypted}</Remark>
</DialogForm>
