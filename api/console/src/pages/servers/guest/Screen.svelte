<!-- The screen of a virtual machine. The connection ends when this component leaves the page. -->
<script lang="ts">
  import RFB from '@novnc/novnc';
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import { socketUrl } from '../../../lib/api';
  import { sentence } from '../../../lib/text';
  import ActionButton from '../../../components/ActionButton.svelte';
  import type { Server } from '../../compute/dto';

  const { server }: { server: Server } = $props();

  const texts = words.guest;
  let frame = $state<HTMLElement>();
  let session = $state<'idle' | 'connecting' | 'open' | 'refused' | 'cut'>('idle');
  /** Why the host has closed the connection, if it has said so. */
  let reason = $state('');
  let screen: RFB | null = null;

  const hasEnded = $derived(session === 'refused' || session === 'cut');
  const status = $derived(
    session === 'idle' || session === 'open'
      ? texts.screen[session](server.name)
      : reason
        ? sentence(reason)
        : texts.session[session](server.name),
  );

  function connect(): void {
    if (frame === undefined) return;
    session = 'connecting';
    reason = '';
    const socket = new WebSocket(socketUrl(`/vps/${server.id}/screen`));
    socket.addEventListener('close', (closed) => {
      session = session === 'open' ? 'cut' : 'refused';
      reason = closed.reason;
      screen = null;
    });
    screen = new RFB(frame, socket);
    screen.background = 'none';
    screen.scaleViewport = true;
    screen.addEventListener('connect', () => {
      session = 'open';
      screen?.focus();
    });
  }

  /** Every other key belongs to the machine, so the keyboard needs this way out. */
  function leaveOnShiftTab(event: KeyboardEvent): void {
    if (event.key === 'Tab' && event.shiftKey) event.stopPropagation();
  }

  // Only the first connection starts by itself, since each one is recorded in the audit log.
  $effect(() => {
    if (server.booted && frame !== undefined && session === 'idle') untrack(connect);
  });
  $effect(() => () => screen?.disconnect());
</script>

<section aria-label={words.servers.parts.screen}>
  <div class="filters">
    <p role="status" class:dim={!hasEnded}>{status}</p>
    {#if hasEnded}<ActionButton
        kind="small"
        refused={server.booted ? null : words.servers.notRunning}
        onclick={connect}
      >
        {texts.reconnect}
      </ActionButton>{/if}
    {#if session === 'open'}
      <ActionButton kind="small" onclick={() => screen?.focus()}>{texts.screen.type}</ActionButton>
      <ActionButton kind="small" onclick={() => screen?.sendCtrlAltDel()}>
        {texts.screen.ctrlAltDel}
      </ActionButton>
    {/if}
  </div>
  <div class="frame" bind:this={frame} onkeydowncapture={leaveOnShiftTab}></div>
  <p class="dim small">{texts.screen.keys}</p>
</section>

<style>
  .filters {
    min-height: 52px;
    overflow-wrap: anywhere;
  }

  .frame {
    height: max(280px, 100dvh - 290px);
    margin-bottom: 8px;
    border: 1px solid var(--line-strong);
    border-radius: var(--round);
    overflow: hidden;
    background: var(--terminal);
    contain: size;
  }

  .frame:focus-within {
    outline: 2px solid var(--accent);
    outline-offset: 1px;
  }

  @media (max-width: 720px) {
    .frame {
      height: 45dvh;
    }
  }
</style>
