<!-- A host's own words, which are English. Other languages show them on request. -->
<script lang="ts">
  import { words } from '../words';

  const { text }: { text: string } = $props();

  let isFormOpen = $state(false);
</script>

{#if isFormOpen || words.original === '' || text === ''}<bdi lang="en">{text}</bdi>{:else}<button
    type="button"
    class="link"
    onclick={() => (isFormOpen = true)}
  >
    {words.original}
  </button>{/if}
