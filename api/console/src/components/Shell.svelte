<!-- The frame of every page: navigation, top bar, notices. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Menu from '@lucide/svelte/icons/menu';
  import Pause from '@lucide/svelte/icons/pause';
  import Play from '@lucide/svelte/icons/play';
  import { words } from '../words';
  import type { Session } from '../lib/dto';
  import { entries, type Entry } from '../routes';
  import { live } from '../state/live.svelte';
  import { showsPast } from '../state/past.svelte';
  import { route } from '../state/route.svelte';
  import { may } from '../state/session.svelte';
  import { silence } from '../state/silence.svelte';
  import { Lazy } from '../pages/protection/dashboard/lazy.svelte';
  import Account from './Account.svelte';
  import Logo from './Logo.svelte';
  import Notices from './Notices.svelte';
  import Palette from './Palette.svelte';
  import SilentHost from './SilentHost.svelte';
  import Tabs from './Tabs.svelte';

  const { session, children }: { session: Session; children: Snippet } = $props();

  let sheet: HTMLElement | undefined;
  const isSilent = $derived(silence.since !== null);
  const liveStatus = $derived.by(() => {
    if (isSilent) return words.live.silent;
    if (live.status === 'lost') return words.live.lost;
    if (live.status === 'connecting') return words.live.connecting;
    return live.paused ? words.live.paused : words.live.live;
  });

  const isCurrent = ({ pages }: Entry) => pages.some(({ path }) => `${route.path}/`.startsWith(`${path}/`));
  const current = $derived(entries().find(isCurrent));
  const tabs = $derived(
    (current?.pages ?? []).map(({ name, path }) => ({
      text: name,
      href: path,
      current: route.path === path,
    })),
  );

  const pastBanner = new Lazy(() => import('./PastBanner.svelte'));
  $effect(() => {
    if (route.at !== null) void pastBanner.load();
  });

  // On small screens the navigation closes once a page is chosen.
  $effect(() => {
    if (route.arrivals > 0 && sheet?.matches(':popover-open')) sheet.hidePopover();
  });
</script>

{#snippet pages()}
  <ul>
    {#each entries() as entry (entry.name)}
      {@const path = entry.pages[0]?.path}
      <li>
        <a
          class="page"
          href={path}
          aria-current={route.path === path ? 'page' : isCurrent(entry) ? 'true' : undefined}
        >
          <entry.Icon size={16} strokeWidth={1.75} />{entry.name}
        </a>
      </li>
    {/each}
  </ul>
{/snippet}

<a class="skip button" href="#content">{words.nav.skip}</a>
<div class="shell">
  <aside class="rail">
    <div class="brand"><Logo size={26} /><span>{words.product}</span></div>
    <nav aria-label={words.nav.label}>{@render pages()}</nav>
    <p class="foot small dim">{words.account.version(session.version)}</p>
  </aside>

  <header>
    <button type="button" class="menu" popovertarget="sheet" aria-label={words.nav.menu}>
      <Menu size={20} strokeWidth={1.75} />
    </button>
    <Palette />
    <span class="host mono" title={words.cluster.thisHost}>{session.host}</span>
    <span class="space"></span>
    {#if may('sip.read') && route.at === null}
      <span class="live nowrap" data-status={isSilent ? 'lost' : live.paused ? 'paused' : live.status}>
        <span class="lamp" aria-hidden="true"></span><span class="said">{liveStatus}</span>
      </span>
      <button
        type="button"
        class="pause"
        aria-label={live.paused ? words.live.resume : words.live.pause}
        title={live.paused ? words.live.resume : words.live.pause}
        onclick={() => (live.paused = !live.paused)}
      >
        {#if live.paused}<Play size={16} strokeWidth={1.75} />{:else}<Pause
            size={16}
            strokeWidth={1.75}
          />{/if}
      </button>
    {/if}
    <Account {session} />
  </header>

  <div class="page-area">
    <SilentHost host={session.host} />
    {#if route.at === null}<Notices />{:else if pastBanner.Component !== null}<pastBanner.Component />{/if}
    {#if current !== undefined && tabs.length > 1 && tabs.some((tab) => tab.current)}<div class="tabs">
        <Tabs label={current.name} {tabs} />
      </div>{/if}
    <main
      id="content"
      tabindex="-1"
      class:stale={isSilent || live.status === 'lost'}
      class:past={showsPast()}
    >
      {@render children()}
    </main>
  </div>
</div>

<div id="sheet" popover class="sheet" bind:this={sheet}>
  <div class="brand"><Logo size={26} /><span>{words.product}</span></div>
  <nav aria-label={words.nav.menu}>{@render pages()}</nav>
  <p class="foot small dim">{words.account.version(session.version)}</p>
</div>

<style>
  .shell {
    display: grid;
    grid-template: 52px minmax(0, 1fr) / var(--rail-width) minmax(0, 1fr);
    grid-template-areas: 'rail header' 'rail page';
    min-height: 100vh;
  }

  .skip {
    position: fixed;
    top: -60px;
    inset-inline-start: 8px;
    z-index: 20;
  }

  .skip:focus {
    top: 8px;
  }

  .rail {
    grid-area: rail;
    position: sticky;
    top: 0;
    display: flex;
    flex-direction: column;
    height: 100vh;
    overflow-y: auto;
    padding: 0 10px 14px;
    border-inline-end: 1px solid var(--line);
    background: var(--rail);
  }

  .brand {
    display: flex;
    align-items: center;
    flex: none;
    gap: 9px;
    height: 52px;
    padding-inline: 8px;
    color: var(--accent);
    font-size: 16px;
    font-weight: 650;
  }

  .brand span:last-child {
    color: var(--ink);
  }

  ul {
    display: grid;
    gap: 2px;
    padding-top: 8px;
  }

  .page {
    display: flex;
    align-items: center;
    gap: 10px;
    min-height: 36px;
    padding: 5px 8px;
    border-radius: var(--round);
    color: var(--ink);
    text-decoration: none;
  }

  .page:hover {
    background: color-mix(in oklch, var(--line) 55%, transparent);
  }

  .page[aria-current] {
    background: var(--accent-wash);
    box-shadow: inset 2px 0 0 var(--accent);
  }

  .foot {
    margin-top: auto;
    padding-inline: 8px;
    overflow-wrap: anywhere;
  }

  header {
    grid-area: header;
    position: sticky;
    top: 0;
    z-index: 5;
    display: flex;
    align-items: center;
    gap: 12px;
    padding-inline: 24px;
    border-bottom: 1px solid var(--line);
    background: var(--bg);
  }

  .space {
    flex: 1;
  }

  .host {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
    font-weight: 600;
  }

  .live {
    display: inline-flex;
    align-items: center;
    gap: 8px;
  }

  .lamp {
    width: 8px;
    height: 8px;
    border-radius: 50%;
    background: var(--good);
  }

  .live[data-status='paused'] .lamp,
  .live[data-status='connecting'] .lamp {
    border: 2px solid var(--line-strong);
    background: none;
  }

  .live[data-status='lost'] .lamp {
    background: var(--bad);
  }

  .pause,
  .menu {
    display: grid;
    place-items: center;
    width: 32px;
    height: 32px;
    padding: 0;
    border: 0;
    border-radius: var(--round);
    background: none;
    color: var(--dim);
  }

  .pause:hover,
  .menu:hover {
    color: var(--accent);
  }

  .menu {
    display: none;
    margin-inline-start: -8px;
  }

  .page-area {
    grid-area: page;
    min-width: 0;
  }

  .tabs {
    padding-inline: 24px;
    border-bottom: 1px solid var(--line);
  }

  main {
    max-width: 1440px;
    padding: 20px 24px 48px;
    transition: filter 150ms;
  }

  main:focus {
    outline: none;
  }

  /* Stale data loses colour rather than contrast, since it must stay readable. */
  .stale {
    filter: grayscale(1);
  }

  /* The past is tinted, so that nobody takes it for the present. */
  .past {
    box-shadow: inset 3px 0 0 var(--warn);
  }

  .sheet {
    inset: 0 auto 0 0;
    width: min(280px, 85vw);
    height: 100dvh;
    margin: 0;
    padding: 0 10px;
    border: 0;
    border-inline-end: 1px solid var(--line-strong);
    background: var(--rail);
    color: var(--ink);
  }

  .sheet .page {
    min-height: 44px;
  }

  .sheet .foot {
    margin-top: 24px;
  }

  .sheet::backdrop {
    background: oklch(0.15 0.01 210 / 0.45);
  }

  @media (max-width: 860px) {
    .shell {
      grid-template: 52px minmax(0, 1fr) / minmax(0, 1fr);
      grid-template-areas: 'header' 'page';
    }

    .rail {
      display: none;
    }

    .menu {
      display: grid;
    }
  }

  @media (max-width: 720px) {
    header {
      padding-inline: 16px;
      gap: 8px;
    }

    .tabs {
      padding-inline: 16px;
    }

    main {
      padding: 16px 16px 40px;
    }
  }
</style>
