<!-- The changes that an import has made to a machine's files. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import Dialog from '../../../components/Dialog.svelte';
  import type { MovedIn } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';

  const { name, moved, onclose }: { name: string; moved: MovedIn; onclose: () => void } = $props();

  const texts = words.archives;
</script>

<Dialog title={texts.arrived(name)} {onclose}>
  {#if moved.test_boot !== null}<p>{texts.staysStopped}</p>{/if}
  {#each moved.notes as note, index (index)}<Remark>{safeText(note)}</Remark>{/each}
  {#if moved.changes.length > 0}
    <p>{texts.changed}</p>
    <ul class="small">
      {#each moved.changes as change, index (index)}<li>{safeText(change)}</li>{/each}
    </ul>
  {/if}
  <button type="button" class="button" onclick={onclose}>{texts.close}</button>
</Dialog>

<style>
  p,
  ul {
    margin-bottom: 12px;
    overflow-wrap: anywhere;
  }
</style>
