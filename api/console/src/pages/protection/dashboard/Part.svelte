<!--
  A part of the dashboard with its heading. If it cannot be loaded, the other parts still work.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../../words';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';

  interface Props {
    id: string;
    title: string;
    /** Why it could not be loaded. */
    problem?: string | null;
    retry?: () => void;
    waiting?: boolean;
    /** It is shown beside the heading. */
    aside?: Snippet;
    children: Snippet;
  }

  const { id, title, problem = null, retry, waiting = false, aside, children }: Props = $props();
</script>

<section aria-labelledby={id}>
  <div class="head">
    <h2 {id}>{title}</h2>
    {#if aside !== undefined}{@render aside()}{/if}
  </div>
  {#if waiting && problem !== null}
    <p class="failed" role="alert">
      <ErrorMessage text={words.dashboard.partFailed(problem)} />
      <button type="button" class="button small" onclick={retry}>{words.blocks.retry}</button>
    </p>
  {:else if waiting}
    <div class="skeleton" aria-busy="true"></div>
  {:else}
    {@render children()}
  {/if}
</section>

<style>
  section {
    min-width: 0;
  }

  .head {
    display: flex;
    flex-wrap: wrap;
    justify-content: space-between;
    align-items: baseline;
    gap: 4px 16px;
    min-height: 28px;
    margin-bottom: 4px;
  }

  .failed {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px 12px;
    padding-block: 8px;
  }

  .skeleton {
    height: 120px;
    background: repeating-linear-gradient(var(--rail) 0 10px, transparent 10px 30px);
  }
</style>
