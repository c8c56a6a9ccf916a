<!--
  A shell of root in a container, or the serial console of a machine. It ends when this component
  leaves the page.
-->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import { sentence } from '../../../lib/text';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import type { Server } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';
  import { forms } from '../open-form.svelte';
  import { isUp } from '../servers';
  import { Shell, type ShellState } from './shell.svelte';
  import { openTerminal } from './xterm';

  const { server, isShown }: { server: Server; isShown: boolean } = $props();

  const texts = words.guest;
  let shell = $state.raw<Shell | null>(null);
  let forScreenReader = $state(false);

  const session: ShellState = $derived(shell?.state ?? { kind: 'idle' });
  const isRunning = $derived(server.engine === 'qemu' ? server.booted : isUp(server));
  const hasEnded = $derived(!['idle', 'connecting', 'open'].includes(session.kind));

  function describe(state: ShellState): string {
    if (state.kind === 'exit') return texts.exited(state.code);
    if (state.kind === 'failure') return texts.failed(sentence(state.detail || state.code));
    if (state.kind === 'open' && server.engine === 'qemu') return texts.serial(server.name);
    return texts.session[state.kind](server.name);
  }

  function open(screen: HTMLElement): () => void {
    const opened = untrack(() => new Shell(server.id, openTerminal(screen)));
    opened.terminal.textarea?.setAttribute('aria-label', texts.input);
    opened.terminal.textarea?.setAttribute('aria-describedby', 'terminal-keys');
    shell = opened;
    return () => {
      opened.close();
      opened.terminal.dispose();
    };
  }

  function reconnect(): void {
    shell?.connect();
    shell?.terminal.focus();
  }

  // Only the first shell starts by itself, since each one is recorded in the audit log.
  $effect(() => {
    if (isShown && isRunning && session.kind === 'idle') untrack(() => shell?.connect());
  });
  $effect(() => {
    if (isShown) shell?.terminal.focus();
  });
  $effect(() => {
    if (shell !== null) shell.terminal.options.screenReaderMode = forScreenReader;
  });
</script>

<section aria-label={words.servers.parts.terminal} hidden={!isShown}>
  <div class="filters">
    <p role="status" class:dim={!hasEnded}>{describe(session)}</p>
    {#if hasEnded}<ActionButton
        kind="small"
        refused={isRunning ? null : words.servers.notRunning}
        onclick={reconnect}
      >
        {texts.reconnect}
      </ActionButton>{/if}
    {#if isRunning}<ActionButton kind="small" onclick={() => (forms.open = { form: 'password', server })}>
        {texts.password.open}
      </ActionButton>{/if}
    <div class="reader"><Checkbox label={texts.screenReader} bind:checked={forScreenReader} /></div>
  </div>
  {#if shell?.hasDropped}<Remark>{texts.dropped}</Remark>{/if}
  <div class="frame"><div class="screen" {@attach open}></div></div>
  <p id="terminal-keys" class="dim small">
    {texts.keys}
    {server.engine === 'qemu' ? texts.staysSignedIn : texts.shellEnds}
  </p>
</section>

<style>
  .filters {
    min-height: 52px;
    overflow-wrap: anywhere;
  }

  .reader {
    margin-inline-start: auto;
  }

  .frame {
    margin-bottom: 8px;
    padding: 8px 2px 8px 10px;
    border: 1px solid var(--line-strong);
    border-radius: var(--round);
    background: var(--terminal);
  }

  .frame:focus-within {
    outline: 2px solid var(--accent);
    outline-offset: 1px;
  }

  /* The page decides the size, and the terminal follows. */
  .screen {
    height: max(280px, 100dvh - 290px);
    overflow: hidden;
    contain: size;
  }

  .screen :global(.xterm-viewport) {
    overflow: hidden;
    background: none;
  }

  /* A phone's keyboard takes half of the screen. */
  @media (max-width: 720px) {
    .screen {
      height: 45dvh;
    }

    .reader {
      margin-inline-start: 0;
    }
  }
</style>
