<!-- An alert in the host's own words, which have its figures. Other languages than English fold them away. -->
<script lang="ts">
  import { words } from '../../words';
  import { forPage } from '../../lib/host-sentence';
  import { escapeInvisible } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';

  /** Texts that share `isAsked` unfold together, and only one of them needs the button. */
  let {
    text,
    isAsked = $bindable(),
    hasButton = true,
  }: { text: string; isAsked?: boolean | undefined; hasButton?: boolean } = $props();
</script>

{#if isAsked || words.alerts.original === ''}<bdi lang="en">{escapeInvisible(forPage(text, clock.now))}</bdi>
{:else if hasButton}<button type="button" class="link" onclick={() => (isAsked = true)}>
    {words.alerts.original}
  </button>{/if}
