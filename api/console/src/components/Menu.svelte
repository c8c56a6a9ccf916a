<!--
  A menu beside the button that has its id as `popovertarget`. It closes when one of its items is
  chosen.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';

  const { id, label, children }: { id: string; label: string; children: Snippet } = $props();

  const MARGIN = 8;
  let menu: HTMLElement | undefined;

  /**
   * Finds the button that opened the menu. The focus tells several apart, but Safari gives a
   * clicked button no focus.
   */
  function opener(): Element | null {
    const [only = null, second] = document.querySelectorAll(`[popovertarget="${id}"]`);
    return second === undefined ? only : document.activeElement;
  }

  /** Places the menu below its button, or above it if there is no room. */
  function place(event: ToggleEvent): void {
    if (event.newState !== 'open' || menu === undefined) return;
    const button = opener()?.getBoundingClientRect() ?? new DOMRect();
    const { width, height } = menu.getBoundingClientRect();
    const left = Math.min(button.left, innerWidth - width - MARGIN);
    const below = button.bottom + 4;
    menu.style.left = `${Math.max(left, MARGIN)}px`;
    menu.style.top = `${below + height + MARGIN > innerHeight ? Math.max(button.top - height - 4, MARGIN) : below}px`;
    menu.querySelector<HTMLElement>('a, button')?.focus();
  }

  function close({ target }: MouseEvent): void {
    if (target instanceof Element && target.closest('.item') !== null) menu?.hidePopover();
  }
</script>

<div {id} popover aria-label={label} role="group" bind:this={menu} ontoggle={place} onclickcapture={close}>
  {@render children()}
</div>

<style>
  div {
    position: fixed;
    inset: auto;
    width: 264px;
    margin: 0;
    padding: 6px 0;
    border: 1px solid var(--line-strong);
    border-radius: var(--round-large);
    background: var(--panel);
    color: var(--ink);
    text-align: start;
    white-space: normal;
  }

  div :global(p) {
    padding-inline: 14px;
    overflow-wrap: anywhere;
  }

  div :global(p:first-child) {
    padding-top: 6px;
  }

  div :global(.item) {
    display: block;
    width: 100%;
    padding: 7px 14px;
    border: 0;
    background: none;
    color: var(--ink);
    text-align: start;
    text-decoration: none;
  }

  div :global(.item:hover:not([aria-disabled='true'])),
  div :global(.item:focus-visible) {
    background: var(--accent-wash);
  }

  div :global(.item[aria-disabled='true']) {
    color: var(--dim);
    cursor: not-allowed;
  }
</style>
