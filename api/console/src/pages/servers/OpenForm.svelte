<!-- Fetches the forms when the first one is asked for. -->
<script lang="ts">
  import { laterWithTexts } from '../guest/later';
  import { forms } from './asked.svelte';

  const later = laterWithTexts(() => import('./Forms.svelte'), ['guest', 'server-forms']);

  $effect(() => {
    if (forms.open !== null || forms.accounts.length > 0) void later.load();
  });
  $effect(() => () => (forms.open = null));
</script>

{#if later.Component !== null}<later.Component />{/if}
