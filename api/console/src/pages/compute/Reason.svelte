<!--
  A reason in the console's language, followed by the host's English detail. Other languages fold
  that away.
-->
<script lang="ts">
  import HostText from '../../components/HostText.svelte';
  import type { Reason } from './reason';

  const { text, detail }: Reason = $props();
</script>

{text}
{#if detail !== ''}<span class:detail={text !== ''}><HostText text={detail} /></span>{/if}

<style>
  span {
    overflow-wrap: anywhere;
  }

  .detail {
    color: var(--dim);
    font-style: italic;
  }
</style>
