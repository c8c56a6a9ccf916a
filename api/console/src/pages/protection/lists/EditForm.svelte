<!-- Changes note and end of an entry. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import { addToList, type ListName } from '../../../state/lists';
  import DialogForm from '../../../components/DialogForm.svelte';
  import type { Listed } from './rows';
  import Until from './Until.svelte';

  const { list, entry, onclose }: { list: ListName; entry: Listed; onclose: () => void } = $props();

  const MAX_NOTE = 256;
  const id = $props.id();
  const texts = words.lists.edition;
  let note = $state(untrack(() => entry.note));
  let expires = $state(untrack(() => entry.expires));

  async function submit(): Promise<void> {
    const before = { network: entry.network, note: entry.note, expires: entry.expires };
    const undo = () => void addToList(list, [before], 'nothing');
    if ((await addToList(list, [{ network: entry.network, note: note.trim(), expires }], undo)) > 0)
      onclose();
  }
</script>

<DialogForm title={texts.title(entry.network)} submit={texts.submit} onsubmit={submit} {onclose}>
  <div>
    <label for="{id}-note">{words.lists.form.note}</label>
    <input id="{id}-note" class="field" autocomplete="off" maxlength={MAX_NOTE} bind:value={note} />
  </div>
  <Until bind:value={expires} />
</DialogForm>
