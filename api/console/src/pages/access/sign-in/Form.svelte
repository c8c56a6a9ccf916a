<!-- A form whose button counts down while the host accepts no attempt. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../../words';
  import { duration } from '../../../lib/countdown';
  import { safeText } from '../../../lib/text';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import type { Attempts } from './attempts.svelte';

  const {
    sending,
    submit,
    onsubmit,
    children,
  }: { sending: Attempts; submit: string; onsubmit: () => void; children: Snippet } = $props();

  const TICK_MS = 250;
  let wait = $state(0);

  $effect(() => {
    const count = () => (wait = Math.max(sending.openAt - performance.now(), 0));
    count();
    const timer = setInterval(count, TICK_MS);
    return () => clearInterval(timer);
  });

  function send(event: SubmitEvent): void {
    event.preventDefault();
    if (!sending.busy && wait === 0) onsubmit();
  }
</script>

<form onsubmit={send} novalidate>
  {@render children()}
  <p role="alert"><ErrorMessage text={safeText(sending.message)} /></p>
  <button type="submit" class="button main tabular" aria-disabled={sending.busy || wait > 0}>
    {#if wait > 0}{words.signIn.again(duration(wait))}{:else if sending.busy}{words.signIn
        .busy}{:else}{submit}{/if}
  </button>
</form>

<style>
  form {
    display: grid;
    gap: 12px;
    overflow-wrap: anywhere;
  }

  form :global(.field),
  button {
    min-height: 40px;
    font-size: 15px;
  }

  button {
    margin-top: 4px;
  }

  p {
    color: var(--bad);
  }

  p:empty {
    display: none;
  }
</style>
