<!-- An IP address or network, with a link to its page and a menu of actions. -->
<script lang="ts">
  import Ellipsis from '@lucide/svelte/icons/ellipsis-vertical';
  import { words } from '../words';
  import { addresses } from '../state/addresses.svelte';
  import { may } from '../state/session.svelte';

  const { address, strong = false }: { address: string; strong?: boolean } = $props();

  /** A written-out IPv6 address may break, but only between its groups. */
  const LONG = 24;
  const parts = $derived(address.length > LONG ? address.split(/(?<=:)/) : [address]);
  const isNetwork = $derived(address.includes('/'));
</script>

{#snippet text()}{#each parts as part, index (index)}{part}<wbr />{/each}{/snippet}

<span class="address">
  {#if isNetwork || !may('sip.read')}<span class="mono" class:strong>{@render text()}</span>
  {:else}<a class="mono" class:strong href="/ip/{address}">{@render text()}</a>{/if}
  {#if may('sip.read')}
    <button
      type="button"
      class="more"
      popovertarget="address-menu"
      aria-label={words.addressMenu.open(address)}
      title={words.addressMenu.open(address)}
      onclick={() => void addresses.choose(address)}
    >
      <Ellipsis size={14} strokeWidth={1.75} />
    </button>
  {/if}
</span>

<style>
  .address {
    display: inline-flex;
    align-items: center;
    gap: 2px;
    max-width: 100%;
  }

  a {
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }

  a:hover {
    color: var(--accent);
    text-decoration-color: currentColor;
  }

  .strong {
    font-weight: 600;
  }

  .more {
    flex: none;
    display: inline-grid;
    place-items: center;
    width: 24px;
    height: 24px;
    padding: 0;
    border: 0;
    border-radius: 4px;
    background: none;
    color: var(--dim);
  }

  .more:hover {
    color: var(--accent);
    background: var(--accent-wash);
  }
</style>
