<!-- Links to the views of a list or of a tab, each with its count if it has one. -->
<script lang="ts">
  import { formatNumber } from '../../lib/format';

  interface Chip {
    text: string;
    href: string;
    current: boolean;
    count?: number | undefined;
    /** The colour of a count above 0. */
    tone?: 'warn' | 'bad' | undefined;
  }

  const { label, chips }: { label: string; chips: readonly Chip[] } = $props();
</script>

<nav aria-label={label}>
  {#each chips as { text, href, current, count, tone } (text)}
    <a {href} aria-current={current ? 'true' : undefined}>
      {text}
      {#if count !== undefined}<span class="tabular dim" data-tone={count > 0 ? tone : undefined}>
          {formatNumber(count)}
        </span>{/if}
    </a>
  {/each}
</nav>

<style>
  nav {
    display: flex;
    flex-wrap: wrap;
    gap: 6px;
    margin-top: 12px;
  }

  a {
    display: flex;
    gap: 6px;
    padding: 3px 12px;
    border: 1px solid var(--line);
    border-radius: 14px;
    color: var(--ink);
    font-size: 13px;
    text-decoration: none;
  }

  a:hover {
    border-color: var(--accent);
  }

  a[aria-current] {
    border-color: var(--accent);
    background: var(--accent-wash);
    font-weight: 600;
  }

  span[data-tone] {
    color: var(--warn-text);
    font-weight: 600;
  }

  span[data-tone='bad'] {
    color: var(--bad);
  }
</style>
