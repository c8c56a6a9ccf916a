<!-- Ctrl K: pages, customers, virtual servers, accounts of phones, calls, hosts, and any address typed here. -->
<script lang="ts">
  import Search from '@lucide/svelte/icons/search';
  import { words } from '../words';
  import { isAddress } from '../lib/address';
  import * as api from '../lib/api';
  import type { PhoneList } from '../lib/dto';
  import { Problem } from '../lib/problem';
  import {
    callsFound,
    customersFound,
    failingFound,
    phonesFound,
    serversFound,
    type Target,
  } from '../lib/search';
  import type { Vps } from '../pages/compute/dto';
  import { getServers } from '../pages/vps/known';
  import { groups } from '../routes';
  import { hosts } from '../state/cluster.svelte';
  import { route } from '../state/route.svelte';
  import { may } from '../state/session.svelte';

  const MOST = 9;
  /** `g` and a page's key within this time open the page. */
  const CHORD_MS = 1200;
  /** Phones are asked for when the user stops typing. */
  const TYPING_MS = 150;
  const NO_PHONES: Pick<PhoneList, 'items' | 'failing'> = { items: [], failing: [] };

  let dialog: HTMLDialogElement | undefined;
  let text = $state('');
  let at = $state(0);
  let chord = 0;
  let servers = $state.raw<Vps[]>([]);
  let phones = $state.raw(NO_PHONES);

  const wanted = $derived(text.trim().toLowerCase());
  const found = $derived.by((): Target[] => {
    const matches = ({ name, about }: Target) => `${name} ${about}`.toLowerCase().includes(wanted);
    const pages = groups().flatMap((group) =>
      group.entries.flatMap((entry) =>
        entry.places.map(({ name, path }): Target => ({
          name,
          about: entry.name === name ? group.name : entry.name,
          href: path,
        })),
      ),
    );
    const own =
      wanted === ''
        ? []
        : [
            ...customersFound(servers, wanted),
            ...serversFound(servers, wanted),
            ...failingFound(phones.failing, wanted),
            ...phonesFound(phones.items, wanted),
          ].slice(0, MOST);
    const calls = may('calls.read') ? callsFound(phones, wanted) : [];
    if (!may('sip.read')) return [...pages.filter(matches), ...own, ...calls];
    const isOne = isAddress(wanted);
    const address = isOne ? [{ name: wanted, about: words.addressMenu.why, href: `/ip/${wanted}` }] : [];
    const all = (hosts.cluster?.hosts ?? []).map((host): Target => ({
      name: host.name,
      about: words.titles.attacks,
      href: `/attacks?q=${encodeURIComponent(`host:${host.name}`)}`,
    }));
    const matching = [...pages.filter(matches), ...own, ...all.filter(matches)];
    const log =
      wanted === '' || isOne
        ? []
        : [
            {
              name: words.palette.search(text.trim()),
              about: words.titles.attacks,
              href: `/attacks?q=${encodeURIComponent(text.trim())}`,
            },
          ];
    return [...address, ...matching.slice(0, MOST), ...calls, ...log];
  });

  $effect(() => {
    if (wanted.length < 2 || !may('vps.read')) return;
    const request = new AbortController();
    const timer = setTimeout(() => void loadPhones(request.signal), TYPING_MS);
    return () => {
      clearTimeout(timer);
      request.abort();
    };
  });

  export function open(): void {
    text = '';
    at = 0;
    phones = NO_PHONES;
    dialog?.showModal();
    if (may('vps.read')) void loadServers();
  }

  async function loadServers(): Promise<void> {
    try {
      servers = await getServers();
    } catch (problem) {
      // Pages and hosts are found without an answer too.
      if (!(problem instanceof Problem)) throw problem;
    }
  }

  async function loadPhones(signal: AbortSignal): Promise<void> {
    try {
      phones = await api.get<PhoneList>('/phones', { q: text.trim(), per: 200 }, signal);
    } catch (problem) {
      if (!(problem instanceof Problem) && !signal.aborted) throw problem;
    }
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
    } else if (event.key === 'Enter') {
      event.preventDefault();
      go(found[at]);
    }
  }

  function isTyping(target: EventTarget | null): boolean {
    return (
      target instanceof HTMLElement && (target.matches('input, select, textarea') || target.isContentEditable)
    );
  }

  /** Keys of the whole page: Ctrl K, `/` for the search of the page, `g` and a letter for a page. */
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
      const place = groups()
        .flatMap(({ entries }) => entries)
        .flatMap(({ places }) => places)
        .find(({ key }) => key === event.key);
      chord = 0;
      if (place !== undefined) route.go(place.path);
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
    {#each found as target, place (`${target.href} ${target.name}`)}
      <!-- svelte-ignore a11y_click_events_have_key_events (the keys belong to the field above) -->
      <li
        id="palette-{place}"
        role="option"
        aria-selected={place === at}
        onclick={() => go(target)}
        onpointermove={() => (at = place)}
      >
        <span>{target.name}</span><span class="dim small">{target.about}</span>
      </li>
    {/each}
  </ul>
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
