<!-- How many servers a host has, and how they are. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Usage } from './usage';

  const { usage }: { usage: Usage | undefined } = $props();

  const texts = words.hosts;
</script>

{#if usage === undefined || usage.health.servers === 0}
  <div class="dim">{usage === undefined ? '–' : texts.servers(0)}</div>
{:else}
  {@const { servers, down, phones, unknown } = usage.health}
  <a href="/servers?host={usage.host.id}">{texts.servers(servers)}</a>
  {#if down > 0}<a class="bad" href="/servers?host={usage.host.id}&only=down">{texts.down(down)}</a>
  {:else if phones > 0}<div class="dim small">{unknown > 0 ? '≥ ' : ''}{texts.phones(phones)}</div>{/if}
{/if}

<style>
  a {
    display: block;
    padding-block: 2px;
    white-space: nowrap;
  }

  .bad {
    color: var(--bad);
  }
</style>
