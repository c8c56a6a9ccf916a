<!--
  The form for a manual block. Blocking the user's own address or a server needs confirmation.
-->
<script lang="ts">
  import { words } from '../words';
  import { isAddress } from '../lib/address';
  import * as api from '../lib/api';
  import { Problem } from '../lib/problem';
  import { serverWarning } from '../state/attempt';
  import { toasts } from '../state/toasts.svelte';
  import DialogForm from './DialogForm.svelte';

  interface Props {
    onclose: () => void;
    onblocked: () => void;
    onunblock: (address: string) => void;
  }

  const { onclose, onblocked, onunblock }: Props = $props();

  const MAX_NOTE = 256;
  const DEFAULT_SECONDS = 3600;
  const texts = words.lists.blockForm;

  let address = $state('');
  let seconds = $state(DEFAULT_SECONDS);
  let note = $state('');
  let busy = $state(false);
  let problem = $state.raw<{ text: string; of: 'address' | 'form'; lockOut: boolean } | null>(null);
  /** One key for each block: a request that is repeated after a lost answer takes effect once. */
  let key = api.newIdempotencyKey();
  let input: HTMLInputElement | undefined;

  function change(): void {
    key = api.newIdempotencyKey();
    problem = null;
  }

  async function submit(): Promise<void> {
    const wanted = address.trim();
    if (!isAddress(wanted)) {
      problem = { text: texts.addressWrong, of: 'address', lockOut: false };
      input?.focus();
      return;
    }
    const confirmed = problem?.lockOut ?? false;
    busy = true;
    try {
      await api.block(
        { address: wanted, seconds, note: note.trim(), ...(confirmed ? { confirm: true } : {}) },
        key,
      );
      toasts.show(wanted, words.lists.blocks.blockedToast(wanted), {
        label: words.lists.blocks.undoBlock,
        run: () => onunblock(wanted),
      });
      onblocked();
      onclose();
    } catch (cause) {
      if (!(cause instanceof Problem)) throw cause;
      const lockOut = cause.code === 'would_lock_out';
      problem = {
        text: lockOut ? (serverWarning(cause) ?? texts.lockOutWarning(wanted)) : cause.message,
        of: 'form',
        lockOut,
      };
      if (lockOut) key = api.newIdempotencyKey();
    } finally {
      busy = false;
    }
  }
</script>

<DialogForm
  title={texts.title}
  submit={busy ? texts.busy : problem?.lockOut ? texts.lockOut : texts.submit}
  {busy}
  problem={problem?.text}
  onsubmit={submit}
  {onclose}
>
  <div>
    <label for="block-address">{texts.address}</label>
    <input
      id="block-address"
      class="field mono"
      autocomplete="off"
      autocapitalize="off"
      spellcheck="false"
      maxlength="45"
      aria-describedby="block-address-hint"
      aria-invalid={problem?.of === 'address'}
      bind:value={address}
      bind:this={input}
      oninput={change}
    />
    <p id="block-address-hint" class="dim small">{texts.addressHint}</p>
  </div>
  <div>
    <label for="block-duration">{texts.duration}</label>
    <select id="block-duration" class="field" bind:value={seconds} onchange={change}>
      {#each texts.durations as choice (choice.seconds)}<option value={choice.seconds}>
          {choice.text}
        </option>{/each}
    </select>
  </div>
  <div>
    <label for="block-note">{texts.note}</label>
    <input
      id="block-note"
      class="field"
      autocomplete="off"
      maxlength={MAX_NOTE}
      aria-describedby="block-note-hint"
      bind:value={note}
      oninput={change}
    />
    <p id="block-note-hint" class="dim small">{texts.noteHint}</p>
  </div>
</DialogForm>
