<!-- The feed that this cluster offers to others. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { copyText } from '../../../lib/clipboard';
  import { toasts } from '../../../state/toasts.svelte';

  const texts = words.feeds.own;
  /** The link always shows the present, since the past of this list is not kept. */
  const path = api.download('/feed.txt', { at: null });
  const address = location.origin + path;

  async function copy(): Promise<void> {
    if (await copyText(address)) toasts.show(address, texts.copied);
  }

  async function count(): Promise<number | null> {
    const answer = await fetch(path).catch(() => null);
    return answer?.ok
      ? (await answer.text()).split('\n').filter((line) => line !== '' && !line.startsWith('#')).length
      : null;
  }
</script>

<section>
  <div class="head">
    <h2>{texts.title}</h2>
    {#await count() then n}{#if n !== null}<a class="dim nowrap" href={path} target="_blank" rel="noreferrer">
          {texts.now(n)}
        </a>{/if}{/await}
  </div>
  <p>{texts.text}</p>
  <p class="place"><code>{address}</code></p>
  <p class="buttons">
    <a class="button small" href={path} target="_blank" rel="noreferrer">{texts.open}</a>
    <button type="button" class="button small" onclick={copy}>{texts.copy}</button>
  </p>
  <p class="dim small">{texts.subscribers} <code class="nowrap">console.subscribers</code></p>
</section>

<style>
  section {
    display: grid;
    gap: 10px;
    max-width: 760px;
    margin-top: 40px;
  }

  .head {
    display: flex;
    flex-wrap: wrap;
    gap: 4px 12px;
  }

  .place {
    overflow-wrap: anywhere;
  }

  .buttons {
    display: flex;
    gap: 8px;
  }
</style>
