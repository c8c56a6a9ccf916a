<!-- The result of a test, with the dialogue between the host and the receiver. -->
<script lang="ts">
  import { words } from '../../words';
  import { safeText } from '../../lib/text';
  import ErrorMessage from '../../components/ErrorMessage.svelte';
  import Sheet from './Sheet.svelte';
  import { inFull } from './mail';
  import type { Test } from './test.svelte';

  const { test, accepted }: { test: Test; accepted: (host: string, to: string) => string } = $props();

  const texts = words.notifications;
  const { trial } = $derived(test);
  let outcome: HTMLElement | undefined;

  // The result may appear below the visible part of the page.
  $effect(() => {
    if (trial !== null) outcome?.scrollIntoView({ block: 'nearest' });
  });
</script>

<div bind:this={outcome}>
  <div role="status">
    {#if test.busy}<p class="dim">{texts.testing}</p>
    {:else if test.problem !== null}<p class="bad"><ErrorMessage text={inFull(test.message)} /></p>
    {:else if trial?.accepted}<p class="good">{accepted(safeText(trial.host), safeText(trial.to))}</p>
    {:else if trial !== null}<p class="bad">
        <strong>{texts.testFailed(safeText(trial.host))}</strong>
        <span lang="en">{inFull(trial.error ?? '')}</span>
      </p>{/if}
  </div>
  {#if trial?.dialogue.length}<Sheet
      title={texts.dialogue}
      about={texts.dialogueHelp}
      text={trial.dialogue.join('\n')}
    />{/if}
</div>

<style>
  div {
    scroll-margin-block: 64px 16px;
  }

  p {
    margin-bottom: 12px;
    padding-inline-start: 10px;
    border-inline-start: 3px solid;
    overflow-wrap: anywhere;
  }

  .good {
    color: var(--good);
  }

  .bad {
    color: var(--bad);
  }
</style>
