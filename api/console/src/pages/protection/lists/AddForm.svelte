<!-- Adds one or several networks to a list. The host previews the effect while the user types. -->
<script lang="ts">
  import { words } from '../../../words';
  import { Problem } from '../../../lib/problem';
  import { addToList, type Entry, type ListName } from '../../../state/lists';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Effect from './Effect.svelte';
  import { compareTyped, type Imported } from './file';
  import { formatSize, readLines, sizeOf } from './lines';
  import Until from './Until.svelte';

  const { list, onclose, onadded }: { list: ListName; onclose: () => void; onadded: () => void } = $props();

  /** Waits until the user stops typing, to send one request. */
  const TYPING_MS = 250;
  const MAX_NOTE = 256;
  const id = $props.id();
  const texts = words.lists.form;

  let typed = $state('');
  let note = $state('');
  let expires = $state<string | null>(null);
  let found = $state.raw<Imported | null>(null);
  let problem = $state('');
  let busy = $state(false);

  const lines = $derived(readLines(typed));
  /** The lines that the host would take. */
  const good = $derived.by(() => {
    const bad = new Set((found?.left_out ?? []).map(({ line }) => line));
    return lines.filter((line) => !bad.has(line.place));
  });
  const covered = $derived(good.reduce((sum, { network }) => sum + sizeOf(network), 0));

  $effect(() => {
    const networks = typed.replaceAll(/#.*/g, '');
    let isCurrent = true;
    const typing = setTimeout(() => void compare(networks, () => isCurrent), TYPING_MS);
    return () => {
      isCurrent = false;
      clearTimeout(typing);
    };
  });

  async function compare(networks: string, isCurrent: () => boolean): Promise<void> {
    problem = '';
    if (networks.trim() === '') {
      found = null;
      return;
    }
    try {
      const answer = await compareTyped(list, networks);
      if (isCurrent()) found = answer;
    } catch (cause) {
      if (!(cause instanceof Problem)) throw cause;
      if (isCurrent()) problem = cause.message;
    }
  }

  async function submit(): Promise<void> {
    busy = true;
    const entries = good.map((line): Entry => ({
      network: line.network,
      note: line.note ?? note.trim(),
      expires,
    }));
    // Existing entries are replaced, so the undo removes entries only if all of them are new.
    const isNew = found !== null && found.new === good.length;
    const written = await addToList(list, entries, isNew ? 'remove' : 'nothing');
    busy = false;
    if (written === 0) return;
    onadded();
    onclose();
  }
</script>

<DialogForm
  title={texts.title[list]}
  submit={texts.submit[list]}
  refused={good.length === 0 ? texts.nothing : null}
  {busy}
  {problem}
  onsubmit={submit}
  {onclose}
>
  <div>
    <label for="{id}-networks">{texts.networks}</label>
    <textarea
      id="{id}-networks"
      class="field mono"
      rows="4"
      autocapitalize="off"
      autocomplete="off"
      spellcheck="false"
      aria-describedby="{id}-hint"
      bind:value={typed}></textarea>
    <p id="{id}-hint" class="dim small">{texts.networksHint}</p>
  </div>
  {#if found !== null}
    <Effect
      {found}
      note={good.length > 0 ? texts.covers(words.lists.addressCount(formatSize(covered), covered)) : ''}
    />
  {/if}
  <Until bind:value={expires} />
  <div>
    <label for="{id}-note">{texts.note}</label>
    <input
      id="{id}-note"
      class="field"
      autocomplete="off"
      maxlength={MAX_NOTE}
      aria-describedby="{id}-note-hint"
      bind:value={note}
    />
    <p id="{id}-note-hint" class="dim small">{texts.noteHint}</p>
  </div>
</DialogForm>
