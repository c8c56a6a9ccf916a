<!-- Links to the parts of a page. -->
<script lang="ts">
  const {
    label,
    tabs,
  }: { label: string; tabs: readonly { text: string; href: string; current: boolean }[] } = $props();
</script>

<nav aria-label={label}>
  {#each tabs as { text, href, current } (text)}<a {href} aria-current={current ? 'page' : undefined}>
      {text}
    </a>{/each}
</nav>

<style>
  nav {
    display: flex;
    flex-wrap: wrap;
    gap: 4px 24px;
    margin-top: 4px;
  }

  nav a {
    padding: 10px 0 8px;
    border-bottom: 2px solid transparent;
    color: var(--dim);
    text-decoration: none;
  }

  nav a:hover {
    color: var(--accent);
  }

  nav a[aria-current] {
    border-bottom-color: var(--accent);
    color: var(--ink);
    font-weight: 600;
  }

  @media (max-width: 720px) {
    nav {
      gap: 0 13px;
    }

    nav a {
      padding-block: 8px 4px;
    }
  }
</style>
