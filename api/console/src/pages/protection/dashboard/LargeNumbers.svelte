<!--
  Large numbers above their names. Each is a `div` with `dt` and `dd`, and a `.split` in a name
  takes a line below it.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';

  const { children }: { children: Snippet } = $props();
</script>

<dl class="tabular">{@render children()}</dl>

<style>
  dl {
    display: flex;
    flex-wrap: wrap;
    gap: 16px 36px;
  }

  dl :global(div) {
    display: flex;
    flex-direction: column-reverse;
    justify-content: flex-end;
  }

  dl :global(dt) {
    color: var(--dim);
  }

  dl :global(dd) {
    font-size: 36px;
    line-height: 44px;
    font-weight: 650;
    letter-spacing: -0.02em;
  }

  dl :global(a) {
    color: inherit;
    text-decoration-color: var(--line-strong);
  }

  dl :global(dd a) {
    text-underline-offset: 6px;
  }

  dl :global(a:hover) {
    color: var(--accent);
  }

  dl :global(.split) {
    display: flex;
    flex-wrap: wrap;
    gap: 0 12px;
    margin-top: 2px;
  }

  @media (max-width: 460px) {
    dl {
      gap: 12px 28px;
    }

    dl :global(dd) {
      font-size: 30px;
      line-height: 36px;
    }
  }
</style>
