<!-- What a container has printed, and what it prints from now on. -->
<script lang="ts">
  import { tick, untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Problem } from '../../../lib/problem';
  import { sentence } from '../../../lib/text';
  import ActionButton from '../../../components/ActionButton.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import type { Server } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { keepEnd, plainText } from './output';

  const { server }: { server: Server } = $props();

  /** New output is drawn at most this often. */
  const DRAW_MS = 250;
  /** A reader who has scrolled further up than this is not moved to new output. */
  const NEAR_END_PX = 24;
  const texts = words.guest;
  const path = $derived(`/vps/${server.id}/logs`);
  let shown = $state('');
  /** Why no more output arrives; null while the stream is open. */
  let ending = $state<string | null>(null);
  let box = $state<HTMLElement>();
  let received = '';
  let request: AbortController | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;

  async function draw(): Promise<void> {
    timer = undefined;
    const wasAtEnd = !box || box.scrollHeight - box.scrollTop - box.clientHeight < NEAR_END_PX;
    shown = plainText(received);
    await tick();
    if (wasAtEnd) box?.scrollTo({ top: box.scrollHeight });
  }

  async function follow(): Promise<void> {
    const { signal } = (request = new AbortController());
    const decoder = new TextDecoder();
    received = '';
    ending = null;
    try {
      for await (const bytes of api.stream(path, { follow: 'true' }, signal)) {
        received = keepEnd(received + decoder.decode(bytes, { stream: true }));
        timer ??= setTimeout(draw, DRAW_MS);
      }
      ending = texts.outputEnded;
    } catch (problem) {
      if (signal.aborted) return;
      if (!(problem instanceof Problem)) throw problem;
      ending = `${texts.outputEnded} ${sentence(problem.message)}`;
    }
  }

  $effect(() => {
    void untrack(follow);
    return () => {
      request?.abort();
      clearTimeout(timer);
    };
  });
</script>

<div class="filters">
  <p role="status" class:dim={ending === null}><ErrorMessage text={ending ?? texts.following} /></p>
  {#if ending !== null}<ActionButton kind="small" onclick={() => void follow()}>
      {texts.reconnect}
    </ActionButton>{/if}
  <a class="button small" href={api.download(path, { at: null })} download="{server.name}.log">
    {texts.downloadOutput}
  </a>
</div>
{#if shown === ''}
  <EmptyState text={texts.noOutput} help={texts.noOutputHelp} />
{:else}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard scrolls the output) -->
  <pre
    class="mono"
    role="region"
    aria-label={words.servers.parts.output}
    tabindex="0"
    bind:this={box}>{shown}</pre>
{/if}

<style>
  .filters {
    overflow-wrap: anywhere;
  }

  a {
    margin-inline-start: auto;
  }

  pre {
    max-height: max(280px, 100dvh - 250px);
    margin: 0;
    padding: 8px 12px;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--panel);
    overflow-y: auto;
    overflow-wrap: anywhere;
    white-space: pre-wrap;
  }
</style>
