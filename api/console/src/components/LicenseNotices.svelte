<!--
  A banner while the licence ends soon, has ended, or allows fewer hosts than the cluster has.
-->
<script lang="ts">
  import { words } from '../words';
  import { licenseWarnings } from '../lib/license';
  import { licensing } from '../state/license';
  import { route } from '../state/route.svelte';
  import Notice from './Notice.svelte';

  $effect(() => {
    const stop = licensing.follow();
    return () => {
      stop();
      licensing.value = null;
    };
  });

  /** The overview already shows these warnings in its list of what needs attention. */
  const warnings = $derived(route.path === '/' ? [] : licenseWarnings(licensing.value));
</script>

{#each warnings as { key, headline, why } (key)}
  <Notice tone="warn">
    <strong>{headline}</strong> <span>{why}</span>
    {#if route.path !== '/settings/license'}<a href="/settings/license">{words.license.see}</a>{/if}
  </Notice>
{/each}
