<!-- The frame of the pages that need no session. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../../words';
  import Logo from '../../../components/Logo.svelte';

  const { title, children }: { title: string; children: Snippet } = $props();
</script>

<svelte:head><title>{words.pageTitle(title)}</title></svelte:head>

<main>
  <div class="sheet">
    <div class="brand"><Logo size={44} /><span>{words.product}</span></div>
    <p class="lead dim">{words.signIn.lead}</p>
    <h1 tabindex="-1">{title}</h1>
    {@render children()}
  </div>
  <svg class="fence" viewBox="0 0 1200 120" preserveAspectRatio="none" aria-hidden="true">
    {#each { length: 60 }, index (index)}
      {@const top = 34 + ((index * 37) % 41) + (index % 7 === 3 ? -16 : 0)}
      <path d="M{index * 20 + 2} {top}l8 -12 8 12V120h-16z" />
    {/each}
  </svg>
</main>

<style>
  main {
    display: grid;
    grid-template-rows: minmax(24px, 1fr) auto minmax(24px, 1fr) 120px;
    min-height: 100vh;
    padding: 0;
  }

  .sheet {
    grid-row: 2;
    justify-self: center;
    width: min(400px, 100vw - 32px);
  }

  .brand {
    display: flex;
    align-items: center;
    gap: 14px;
    color: var(--accent);
    font-size: 30px;
    line-height: 44px;
    font-weight: 650;
    letter-spacing: -0.015em;
  }

  .brand span:last-child {
    color: var(--ink);
  }

  .lead {
    margin-top: 8px;
    padding-bottom: 24px;
    border-bottom: 1px solid var(--line);
  }

  h1 {
    margin-block: 24px 16px;
  }

  .fence {
    grid-row: 4;
    display: block;
    width: 100%;
    height: 120px;
    fill: var(--accent-wash);
  }
</style>
