<script lang="ts">
  import { words } from '../words';
  import { may } from '../state/session.svelte';

  /** With `lacks`, the page exists but needs that privilege. */
  const { lacks }: { lacks: string | null } = $props();

  const title = $derived(lacks === null ? words.notFound.title : words.notFound.closed);
</script>

<svelte:head><title>{words.pageTitle(title)}</title></svelte:head>

<h1 tabindex="-1">{title}</h1>
<p class="dim">{lacks === null ? words.notFound.text : words.notFound.needs(lacks)}</p>
<p><a class="button" href="/">{may('sip.read') ? words.notFound.home : words.notFound.start}</a></p>

<style>
  p {
    margin-top: 12px;
  }
</style>
