<!-- An alert in the host's own words, which have its figures. Other languages than English fold them away. -->
<script lang="ts">
  import { words } from '../../words';
  import { forPage } from '../../lib/host-sentence';
  import { escapeInvisible } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';

  const { text }: { text: string } = $props();

  let isShown = $state(words.alerts.original === '');
</script>

{#if isShown}<bdi lang="en">{escapeInvisible(forPage(text, clock.now))}</bdi>
{:else}<button type="button" class="link" onclick={() => (isShown = true)}>
    {words.alerts.original}
  </button>{/if}
