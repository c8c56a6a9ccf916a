<!-- The heading of a page, with a short description and the actions for the whole page. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../words';

  const { title, about = '', children }: { title: string; about?: string; children?: Snippet } = $props();
</script>

<svelte:head><title>{words.pageTitle(title)}</title></svelte:head>

<div class="head">
  <h1 tabindex="-1">{title}</h1>
  <p class="dim" role="status">{about}</p>
  {#if children !== undefined}<div class="actions">{@render children()}</div>{/if}
</div>

<style>
  .head {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 14px;
    min-height: 44px;
    padding-bottom: 8px;
    border-bottom: 1px solid var(--line);
  }

  h1 {
    overflow-wrap: anywhere;
  }

  .actions {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
    margin-inline-start: auto;
  }
</style>
