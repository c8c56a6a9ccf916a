<!-- A secret that the host cannot show again. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../words';
  import { copyText } from '../lib/clipboard';
  import Dialog from './Dialog.svelte';

  const {
    title,
    secret,
    onclose,
    children,
  }: { title: string; secret: string; onclose: () => void; children: Snippet } = $props();

  let copied = $state<boolean | null>(null);
</script>

<Dialog {title} ignoresEscape {onclose}>
  <div class="parts">
    <p class="once">{words.shownOnce.warning}</p>
    <pre><code>{secret}</code></pre>
    {@render children()}
    {#if copied === false}<p role="alert">{words.shownOnce.notCopied}</p>{/if}
    <div class="buttons">
      <button type="button" class="button main" onclick={async () => (copied = await copyText(secret))}>
        {copied ? words.copied : words.copy}
      </button>
      <button type="button" class="button" onclick={onclose}>{words.shownOnce.done}</button>
    </div>
  </div>
</Dialog>

<style>
  .parts {
    display: grid;
    gap: 12px;
    overflow-wrap: anywhere;
  }

  .once {
    padding-inline-start: 10px;
    border-inline-start: 3px solid var(--warn);
  }

  pre {
    margin: 0;
    padding: 12px;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--bg);
    white-space: pre-wrap;
    word-break: break-all;
    user-select: all;
  }

  .buttons {
    display: flex;
    justify-content: flex-end;
    gap: 8px;
  }
</style>
