<!-- Whether a customer's servers are safe, or else their worst gap. -->
<script lang="ts">
  import { words } from '../../words';
  import { gapOf, type Health } from './health';

  const { name, health }: { name: string; health: Health } = $props();

  const gap = $derived(gapOf(name, health));
</script>

{#if gap !== null}<a href={gap.href}>{gap.text}</a>{:else if health.servers > 0}{words.customers.health
    .safe}{/if}

<style>
  a {
    display: inline-block;
    padding-block: 2px;
    color: var(--warn-text);
  }
</style>
