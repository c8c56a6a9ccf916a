<!-- The menu of an address: one for the whole page, opened beside the address that was clicked. -->
<script lang="ts">
  import { words } from '../words';
  import { copyText } from '../lib/clipboard';
  import { safeText } from '../lib/text';
  import { addresses } from '../state/addresses.svelte';
  import { hosts } from '../state/cluster.svelte';
  import { may } from '../state/session.svelte';
  import { toasts } from '../state/toasts.svelte';
  import Menu from './Menu.svelte';

  const address = $derived(addresses.chosen ?? '');
  const explanation = $derived(addresses.explanation);
  const isNetwork = $derived(address.includes('/'));
  const blocked = $derived(
    explanation !== null && ['blocked', 'soft-blocked', 'denied'].includes(explanation.decision),
  );

  async function copy(): Promise<void> {
    if (await copyText(address)) toasts.show(address, words.addressMenu.copied(address));
  }
</script>

<Menu id="address-menu" label={words.addressMenu.open(address)}>
  <p class="mono strong">{address}</p>
  {#if !isNetwork}<p class="dim small said">
      {explanation === null ? '…' : safeText(explanation.sentence)}
    </p>{/if}
  {#if !isNetwork}<a class="item" href="/ip/{address}">{words.addressMenu.why}</a>{/if}
  {#if !isNetwork && may('sip.block')}
    <button
      type="button"
      class="item"
      aria-disabled={hosts.writesRefused !== null || (explanation !== null && !blocked)}
      onclick={() => addresses.unblock(address)}
    >
      {words.blocks.unblock}
    </button>
  {/if}
  {#if may('sip.lists')}
    <button
      type="button"
      class="item"
      aria-disabled={hosts.writesRefused !== null}
      onclick={() => addresses.list('allow', address)}
    >
      {words.addressMenu.allow}
    </button>
    <button
      type="button"
      class="item"
      aria-disabled={hosts.writesRefused !== null}
      onclick={() => addresses.list('deny', address)}
    >
      {words.addressMenu.deny}
    </button>
  {/if}
  <a class="item" href="/attacks?q={encodeURIComponent(`from:${address}`)}">{words.addressMenu.attacks}</a>
  <button type="button" class="item" onclick={copy}>{words.addressMenu.copy}</button>
</Menu>

<style>
  .strong {
    font-weight: 650;
  }

  .said {
    padding-block: 4px 8px;
  }
</style>
