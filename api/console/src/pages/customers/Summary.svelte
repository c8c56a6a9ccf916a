<!-- A customer's health, contact and note. -->
<script lang="ts">
  import { words } from '../../words';
  import { escapeInvisible } from '../../lib/text';
  import { showsPast } from '../../state/past.svelte';
  import { may } from '../../state/session.svelte';
  import type { Quotas } from '../compute/dto';
  import State from '../compute/State.svelte';
  import { badCallsOfToday, counted, statusOf } from './health';
  import Safety from './Safety.svelte';

  const { customer }: { customer: Quotas } = $props();

  const texts = words.customers;
  const { name, health } = $derived(customer);
</script>

{#if health && !showsPast()}
  <p>
    <strong><State {...statusOf(customer.state, health)} /></strong>
    <span><span class="dim">{texts.phones}</span> {counted(health, 'phones')}</span>
    <span><span class="dim">{texts.calls}</span> {counted(health, 'calls')}</span>
    <span><Safety {name} {health} /></span>
    {#if may('calls.read')}<a href={badCallsOfToday(name)}>{texts.badCallsToday}</a>{/if}
  </p>
{/if}
<dl>
  {#each ['contact', 'note'] as const as field (field)}
    {@const text = customer[field]}
    {#if text}<div>
        <dt class="dim small">{texts[field]}</dt>
        <dd><bdi>{text.split('\n').map(escapeInvisible).join('\n')}</bdi></dd>
      </div>{/if}
  {/each}
</dl>

<style>
  p,
  dl {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 8px 24px;
    margin-top: 16px;
  }

  dl:not(:has(div)) {
    display: none;
  }

  strong {
    font-size: 18px;
  }

  dd {
    max-width: 80ch;
    overflow-wrap: anywhere;
    white-space: pre-line;
  }
</style>
