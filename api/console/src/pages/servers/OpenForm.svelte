<!-- Loads the forms when the first one is opened. -->
<script lang="ts">
  import { lazyWithTexts } from './guest/lazy';
  import { forms } from './open-form.svelte';

  const lazy = lazyWithTexts(() => import('./Forms.svelte'), ['guest', 'server-forms']);

  $effect(() => {
    if (forms.open !== null || forms.accounts.length > 0) void lazy.load();
  });
  $effect(() => () => (forms.open = null));
</script>

{#if lazy.Component !== null}<lazy.Component />{/if}
