<!-- A dialog with a form: its fields, what is wrong with them, and two buttons. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../words';
  import { safeText } from '../lib/text';
  import Dialog from './Dialog.svelte';
  import ErrorMessage from './ErrorMessage.svelte';

  interface Props {
    title: string;
    /** The label of the button that sends the form. */
    submit: string;
    /** Why the form cannot be sent; null if it can. */
    refused?: string | null;
    busy?: boolean;
    problem?: string | undefined;
    onsubmit: () => void;
    onclose: () => void;
    children: Snippet;
  }

  const {
    title,
    submit,
    refused = null,
    busy = false,
    problem = '',
    onsubmit,
    onclose,
    children,
  }: Props = $props();

  function send(event: SubmitEvent): void {
    event.preventDefault();
    if (!busy && refused === null) onsubmit();
  }
</script>

<Dialog {title} {onclose}>
  <form onsubmit={send} novalidate>
    {@render children()}
    <p class="problem" role="alert"><ErrorMessage text={safeText(problem)} /></p>
    <div class="buttons">
      <button type="button" class="button" onclick={onclose}>{words.ask.no}</button>
      <button type="submit" class="button main" aria-disabled={busy || refused !== null} title={refused}>
        {submit}
      </button>
    </div>
  </form>
</Dialog>

<style>
  form {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 16px;
  }

  form :global(label) {
    display: block;
    margin-bottom: 4px;
    font-weight: 600;
  }

  form :global(.field + .small) {
    margin-top: 4px;
  }

  .problem {
    color: var(--bad);
    overflow-wrap: anywhere;
  }

  .problem:empty {
    display: none;
  }

  .buttons {
    display: flex;
    flex-wrap: wrap;
    justify-content: flex-end;
    gap: 8px;
  }
</style>
