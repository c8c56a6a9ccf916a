<!--
  The command palette (Ctrl+K). It finds pages, customers, servers, users, phone accounts, calls,
  hosts and addresses.
-->
<script lang="ts">
  import Search from '@lucide/svelte/icons/search';
  import { words } from '../words';
  import { isAddress } from '../lib/address';
  import type { Target } from '../lib/search';
  import { entries } from '../routes';
  import { hosts } from '../state/cluster.svelte';
  import { route } from '../state/route.svelte';
  import { may } from '../state/session.svelte';

  const MOST = 9;
  /** `g` and a page's key within this time open the page. */
  const CHORD_MS = 1200;
  /** The host is asked when the user stops typing. */
  const TYPING_MS = 150;

  let dialog: HTMLDialogElement | undefined;
  let text = $state('');
  let at = $state(0);
  let chord = 0;
  /** The results of the host's searches, one list for each kind. */
  let answers = $state<Target[][]>([]);
  let search = $state<'asking' | 'done' | 'failed'>('done');
  /** Enter was pressed before the answers came. */
  let isAwaited = false;

  const typed = $derived(text.trim());
  const wanted = $derived(typed.toLowerCase());
  /** The results that need no request. */
  const localResults = $derived.by((): Target[] => {
    if (may('sip.read') && isAddress(wanted))
      return [{ name: wanted, about: words.addressMenu.why, href: `/ip/${wanted}` }];
    const pages = entries().flatMap((entry) =>
      entry.pages.map(({ name, path }) => ({
        name,
        about: entry.name === name ? '' : entry.name,
        href: path,
      })),
    );
    const allHosts = (hosts.cluster?.hosts ?? []).map(({ id, name }) => ({
      name,
      about: words.palette.host,
      href: `/hosts/${id}`,
    }));
    return [...pages, ...allHosts]
      .filter(({ name, about }) => `${name} ${about}`.toLowerCase().includes(wanted))
      .slice(0, MOST);
  });
  const found = $derived.by((): Target[] => {
    const log = {
      name: words.palette.search(typed),
      about: words.titles.attacks,
      href: `/attacks?q=${encodeURIComponent(typed)}`,
    };
    return [
      ...localResults,
      ...answers.flat(),
      ...(may('sip.read') && typed !== '' && !isAddress(wanted) ? [log] : []),
    ];
  });

  $effect(() => {
    answers = [];
    isAwaited = false;
    search = typed === '' ? 'done' : 'asking';
    if (typed === '') return;
    const request = new AbortController();
    const timer = setTimeout(() => void ask(request.signal), TYPING_MS);
    return () => {
      clearTimeout(timer);
      request.abort();
    };
  });

  export function open(): void {
    text = '';
    at = 0;
    dialog?.showModal();
  }

  async function ask(signal: AbortSignal): Promise<void> {
    const requests = await import('../state/searches').then(
      ({ searches }) => searches(typed, signal),
      () => null,
    );
    if (!signal.aborted) answers = requests?.map(() => []) ?? [];
    const ends = await Promise.allSettled(
      (requests ?? []).map(async (answer, kind) => {
        const targets = await answer;
        if (!signal.aborted) answers[kind] = targets;
      }),
    );
    if (signal.aborted) return;
    search = requests === null || ends.some(({ status }) => status === 'rejected') ? 'failed' : 'done';
    if (isAwaited && dialog?.open) go(found[0]);
  }

  function go(target: Target | undefined): void {
    if (target === undefined) return;
    dialog?.close();
    route.go(target.href);
  }

  function choose(event: KeyboardEvent): void {
    const step = event.key === 'ArrowDown' ? 1 : event.key === 'ArrowUp' ? -1 : 0;
    if (step !== 0) {
      event.preventDefault();
      at = (at + step + found.length) % Math.max(found.length, 1);
      document.getElementById(`palette-${at}`)?.scrollIntoView({ block: 'nearest' });
    } else if (event.key === 'Enter') {
      event.preventDefault();
      isAwaited = search === 'asking' && localResults.length + answers.flat().length === 0;
      if (!isAwaited) go(found[at]);
    }
  }

  function isTyping(target: EventTarget | null): boolean {
    return (
      target instanceof HTMLElement && (target.matches('input, select, textarea') || target.isContentEditable)
    );
  }

  /**
   * Handles the global shortcuts: Ctrl+K, `/` for the page's search, and `g` with a letter for a
   * page.
   */
  function listen(event: KeyboardEvent): void {
    if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === 'k') {
      event.preventDefault();
      open();
      return;
    }
    if (
      event.ctrlKey ||
      event.metaKey ||
      event.altKey ||
      isTyping(event.target) ||
      document.querySelector('dialog[open]') !== null
    )
      return;
    if (event.key === '/') {
      const field = document.querySelector<HTMLElement>('[data-search]');
      if (field === null) return;
      event.preventDefault();
      field.focus();
    } else if (event.timeStamp - chord < CHORD_MS) {
      const page = entries()
        .flatMap(({ pages }) => pages)
        .find(({ key }) => key === event.key);
      chord = 0;
      if (page !== undefined) route.go(page.path);
    } else if (event.key === 'g') chord = event.timeStamp;
  }
</script>

<svelte:window onkeydown={listen} />

<button type="button" class="open" aria-label={words.palette.open} onclick={open}>
  <Search size={16} strokeWidth={1.75} /><span class="text">{words.palette.open}</span><kbd class="small">
    Ctrl K
  </kbd>
</button>

<dialog aria-label={words.palette.open} bind:this={dialog}>
  <input
    class="field"
    role="combobox"
    aria-expanded="true"
    aria-controls="palette-found"
    aria-activedescendant={found[at] === undefined ? undefined : `palette-${at}`}
    aria-label={words.palette.hint}
    placeholder={words.palette.hint}
    autocomplete="off"
    maxlength="200"
    bind:value={text}
    oninput={() => (at = 0)}
    onkeydown={choose}
  />
  <ul id="palette-found" role="listbox" aria-label={words.palette.found}>
    {#each found as target, index (`${target.href} ${target.name}`)}
      <!-- svelte-ignore a11y_click_events_have_key_events (the keys belong to the field above) -->
      <li
        id="palette-{index}"
        role="option"
        aria-selected={index === at}
        onclick={() => go(target)}
        onpointermove={() => (at = index)}
      >
        <span>{target.name}</span><span class="dim small">{target.about}</span>
      </li>
    {/each}
  </ul>
  <p class="dim small" role="status">
    {#if search === 'failed'}{words.palette
        .incomplete}{:else if search === 'done' && found.length === 0}{words.blocks.nothing}{/if}
  </p>
</dialog>

<style>
  .open {
    display: flex;
    align-items: center;
    gap: 8px;
    flex: 0 1 300px;
    min-height: 32px;
    padding: 4px 8px 4px 10px;
    border: 1px solid var(--line-strong);
    border-radius: var(--round);
    background: var(--panel);
    color: var(--dim);
  }

  .open:hover {
    border-color: var(--accent);
  }

  kbd {
    margin-inline-start: auto;
    padding: 0 5px;
    border: 1px solid var(--line);
    border-radius: 4px;
    font-family: var(--mono);
    white-space: nowrap;
  }

  dialog {
    width: min(560px, calc(100vw - 32px));
    max-height: 80vh;
    margin-top: 12vh;
    padding: 12px;
  }

  ul {
    margin-top: 8px;
  }

  li {
    display: flex;
    justify-content: space-between;
    align-items: baseline;
    gap: 16px;
    padding: 7px 10px;
    border-radius: var(--round);
    cursor: pointer;
    overflow-wrap: anywhere;
  }

  li .small {
    flex: none;
    max-width: 50%;
  }

  li[aria-selected='true'] {
    background: var(--accent-wash);
  }

  @media (max-width: 860px) {
    .text,
    kbd {
      display: none;
    }

    .open {
      flex: none;
      width: 32px;
      padding: 0;
      justify-content: center;
    }
  }
</style>
