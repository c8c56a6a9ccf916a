<script lang="ts">
  import X from '@lucide/svelte/icons/x';
  import { words } from '../words';
  import { toasts, type Toast } from '../state/toasts.svelte';
  import ErrorMessage from './ErrorMessage.svelte';

  function act(toast: Toast): void {
    toast.action?.run();
    toasts.drop(toast.id);
  }
</script>

<div
  class="toasts"
  role="status"
  onpointerenter={() => (toasts.held = true)}
  onpointerleave={() => (toasts.held = false)}
  onfocusin={() => (toasts.held = true)}
  onfocusout={() => (toasts.held = false)}
>
  {#each toasts.items as toast (toast.id)}
    <div class="toast" class:bad={toast.tone === 'bad'}>
      <span class="text"><ErrorMessage text={toast.text} /></span>
      {#if toast.action !== null}
        <button type="button" class="button small tabular" onclick={() => act(toast)}>
          {toast.action.label}
        </button>
      {/if}
      <button type="button" class="close" aria-label={words.nav.close} onclick={() => toasts.drop(toast.id)}>
        <X size={16} strokeWidth={1.75} />
      </button>
    </div>
  {/each}
</div>

<style>
  .toasts {
    position: fixed;
    inset: auto 16px calc(16px + var(--above-edge, 0px)) auto;
    z-index: 10;
    display: grid;
    gap: 8px;
    width: min(440px, calc(100vw - 32px));
  }

  .toast {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: start;
    gap: 8px;
    padding: 12px 8px 12px 16px;
    border: 1px solid var(--line-strong);
    border-inline-start: 3px solid var(--accent);
    border-radius: var(--round-large);
    background: var(--panel);
    animation: in 150ms;
  }

  .bad {
    border-inline-start-color: var(--bad);
  }

  .text {
    overflow-wrap: anywhere;
  }

  .toast .button {
    grid-column: 1;
    justify-self: start;
  }

  .close {
    grid-row: 1;
    grid-column: 2;
    display: grid;
    place-items: center;
    width: 24px;
    height: 24px;
    padding: 0;
    border: 0;
    border-radius: 4px;
    background: none;
    color: var(--dim);
  }

  .close:hover {
    color: var(--ink);
  }

  @keyframes in {
    from {
      opacity: 0;
      transform: translateY(8px);
    }
  }
</style>
