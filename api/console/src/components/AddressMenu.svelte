<!-- The menu of an address: one for the whole page, opened beside the address that was clicked. -->
<script lang="ts">
  import { words } from '../words';
  import { copyText } from '../lib/clipboard';
  import { visible } from '../lib/text';
  import { addresses } from '../state/addresses.svelte';
  import { hosts } from '../state/cluster.svelte';
  import { may } from '../state/session.svelte';
  import { toasts } from '../state/toasts.svelte';

  const MARGIN = 8;
  let menu: HTMLElement | undefined;

  const address = $derived(addresses.chosen ?? '');
  const said = $derived(addresses.explanation);
  const isNetwork = $derived(address.includes('/'));
  const blocked = $derived(said !== null && ['blocked', 'soft-blocked', 'denied'].includes(said.decision));

  /** Below the button that opened it, or above where there is no room. */
  function place(event: ToggleEvent): void {
    if (event.newState !== 'open' || menu === undefined) return;
    const button = document.activeElement?.getBoundingClientRect() ?? new DOMRect();
    const { width, height } = menu.getBoundingClientRect();
    const left = Math.min(button.left, innerWidth - width - MARGIN);
    const below = button.bottom + 4;
    menu.style.left = `${Math.max(left, MARGIN)}px`;
    menu.style.top = `${below + height + MARGIN > innerHeight ? Math.max(button.top - height - 4, MARGIN) : below}px`;
    menu.querySelector<HTMLElement>('a, button')?.focus();
  }

  function run(action: () => unknown): void {
    menu?.hidePopover();
    void action();
  }

  async function copy(): Promise<void> {
    if (await copyText(address)) toasts.say(address, words.addressMenu.copied(address));
  }
</script>

<div id="address-menu" popover class="menu" aria-label={words.addressMenu.open(address)} role="group" bind:this={menu} ontoggle={place}>
  <p class="mono strong">{address}</p>
  {#if !isNetwork}<p class="dim small said">{said === null ? '…' : visible(said.sentence)}</p>{/if}
  {#if !isNetwork}<a class="item" href="/ip/{address}" onclick={() => menu?.hidePopover()}>{words.addressMenu.why}</a>{/if}
  {#if !isNetwork && may('sip.block')}
    <button type="button" class="item" aria-disabled={hosts.writesRefused !== null || (said !== null && !blocked)} onclick={() => run(() => addresses.unblock(address))}>{words.blocks.unblock}</button>
  {/if}
  {#if may('sip.lists')}
    <button type="button" class="item" aria-disabled={hosts.writesRefused !== null} onclick={() => run(() => addresses.list('allow', address))}>{words.addressMenu.allow}</button>
    <button type="button" class="item" aria-disabled={hosts.writesRefused !== null} onclick={() => run(() => addresses.list('deny', address))}>{words.addressMenu.deny}</button>
  {/if}
  <a class="item" href="/attacks?q={encodeURIComponent(`from:${address}`)}" onclick={() => menu?.hidePopover()}>{words.addressMenu.attacks}</a>
  <button type="button" class="item" onclick={() => run(copy)}>{words.addressMenu.copy}</button>
</div>

<style>
  .menu {
    position: fixed;
    inset: auto;
    width: 264px;
    margin: 0;
    padding: 12px 0 6px;
    border: 1px solid var(--line-strong);
    border-radius: var(--round-large);
    background: var(--panel);
    color: var(--ink);
  }

  .menu p {
    padding-inline: 14px;
    overflow-wrap: anywhere;
  }

  .strong {
    font-weight: 650;
  }

  .said {
    padding-block: 4px 8px;
  }

  .item {
    display: block;
    width: 100%;
    padding: 7px 14px;
    border: 0;
    background: none;
    color: var(--ink);
    text-align: start;
    text-decoration: none;
  }

  .item:hover:not([aria-disabled='true']),
  .item:focus-visible {
    background: var(--accent-wash);
  }

  .item[aria-disabled='true'] {
    color: var(--dim);
    cursor: not-allowed;
  }
</style>
