<!-- A warning or an error within a page. -->
<script lang="ts">
  import type { Snippet } from 'svelte';

  const { tone = 'warn', children }: { tone?: 'plain' | 'warn' | 'bad'; children: Snippet } = $props();
</script>

<div data-tone={tone}>{@render children()}</div>

<style>
  div {
    max-width: 860px;
    margin-block: 10px;
    padding: 2px 0 2px 12px;
    border-inline-start: 3px solid var(--accent);
    overflow-wrap: anywhere;
  }

  :global(form) > div {
    margin-block: 0;
  }

  [data-tone='warn'] {
    border-color: var(--warn);
  }

  [data-tone='bad'] {
    border-color: var(--bad);
  }
</style>
