<!--
  Says why something has failed. Languages other than English show the host's own words on request.
-->
<script lang="ts">
  import { words } from '../words';
  import HostText from './HostText.svelte';

  const { text }: { text: string } = $props();

  const [summary, ...quoted] = $derived(words.original === '' ? [text] : text.split(words.hostSays));
</script>

{summary}{#if quoted.length > 0}<HostText text={quoted.join('').trim()} />{/if}
