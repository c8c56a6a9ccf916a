<!-- A modal dialog with a heading. It is open while it is on the page. -->
<script lang="ts">
  import type { Snippet } from 'svelte';

  interface Props {
    title: string;
    ignoresEscape?: boolean;
    onclose: () => void;
    children: Snippet;
  }

  const { title, ignoresEscape = false, onclose, children }: Props = $props();

  const id = $props.id();

  function open(dialog: HTMLDialogElement): void {
    dialog.showModal();
  }
</script>

<dialog
  aria-labelledby={id}
  closedby={ignoresEscape ? 'none' : undefined}
  oncancel={(event) => ignoresEscape && event.preventDefault()}
  {@attach open}
  {onclose}
>
  <h2 {id}>{title}</h2>
  {@render children()}
</dialog>

<style>
  h2 {
    margin-bottom: 12px;
    font-size: 16px;
    overflow-wrap: anywhere;
  }
</style>
