<!--
  The chooser of Google's JSON key file. The file's text is sent as the secret, and never shown.
-->
<script lang="ts">
  import { words } from '../../words';
  import type { Sending } from '../../state/sending.svelte';

  /** `isKept` means that a stored key is used if no file is chosen. */
  let { text = $bindable(), isKept, sending }: { text: string; isKept: boolean; sending: Sending } = $props();

  /** The longest secret that a host takes. */
  const MAX_BYTES = 8192;
  const texts = words.notifications;
  const id = $props.id();
  let input: HTMLInputElement;

  async function read(): Promise<void> {
    const file = input.files?.[0];
    const content = file === undefined || file.size > MAX_BYTES ? '' : await file.text().catch(() => '');
    text = content.trimStart().startsWith('{') ? content : '';
    if (file !== undefined && text === '') sending.refuse('password', texts.notKeyFile);
    else sending.problem = null;
  }

  $effect(() => {
    if (text === '') input.value = '';
    if (sending.isWrong('password')) input.focus();
  });
</script>

<div>
  <label for={id}>{texts.keyFile}</label>
  <input
    {id}
    type="file"
    accept=".json,application/json"
    class="field"
    aria-invalid={sending.isWrong('password')}
    aria-describedby="{id}-hint"
    onchange={read}
    bind:this={input}
  />
  <p id="{id}-hint" class="dim small">{isKept ? texts.keyStored : texts.keyFileHint}</p>
</div>
