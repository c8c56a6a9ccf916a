<script lang="ts">
  import { tick, untrack, type Component } from 'svelte';
  import { words } from './words';
  import { destination, loadDailyPages, pageAt, setPasswordPage, signInPage, type Load } from './routes';
  import { hosts } from './state/cluster.svelte';
  import { live } from './state/live.svelte';
  import { may, sessions } from './state/session.svelte';
  import { route } from './state/route.svelte';
  import { silence } from './state/silence.svelte';
  import AddressMenu from './components/AddressMenu.svelte';
  import ConfirmDialog from './components/ConfirmDialog.svelte';
  import Logo from './components/Logo.svelte';
  import Shell from './components/Shell.svelte';
  import Toasts from './components/Toasts.svelte';
  import NotFound from './pages/NotFound.svelte';

  const signedIn = $derived(sessions.state.kind === 'in');
  const hasStream = $derived(may('sip.read'));
  const seesHosts = $derived(may('host.read'));
  /** The sign-in or password page, which is shown without the frame. */
  const outside = $derived(
    route.path === '/set-password' ? setPasswordPage : sessions.state.kind === 'out' ? signInPage : null,
  );
  const isInside = $derived(signedIn && outside === null);
  const path = $derived(destination(route.path));
  const wanted = $derived(pageAt(path));
  const lacks = $derived(wanted?.needs === undefined || may(wanted.needs) ? null : wanted.needs);
  /** The previous page stays visible until the next one is loaded. */
  let Page = $state.raw<Component | null>(null);
  const hasPage = $derived(Page !== null);

  $effect(() => void (hasPage && untrack(loadDailyPages)));
  $effect(() => {
    if (signedIn) return sessions.follow();
  });
  $effect(() => {
    if (signedIn) return silence.follow();
  });
  $effect(() => {
    if (seesHosts) return untrack(() => hosts.follow());
  });
  $effect(() => {
    if (!hasStream) return;
    live.start();
    return () => live.stop();
  });

  $effect(() => {
    if (isInside && path !== route.path) route.replace(path);
  });

  $effect(() => {
    // The next user may lack the rights for the page of the last one.
    if (!isInside) Page = null;
    else void open(path, lacks === null ? wanted?.load : undefined, route.arrivals > 0);
  });

  async function open(opened: string, load: Load | undefined, announce: boolean): Promise<void> {
    try {
      const next = load === undefined ? null : (await load()).default;
      if (opened !== path || !isInside) return;
      Page = next;
    } catch {
      // The host has a newer console, which lacks this page's file.
      live.outdated = true;
      return;
    }
    if (!announce) return;
    // Moves the focus to the new heading, so that screen readers announce the page.
    await tick();
    document.querySelector<HTMLElement>('h1')?.focus();
  }
</script>

{#if outside !== null}
  {#await outside() then { default: Outside }}
    <Outside />
  {:catch}
    <main class="waiting">
      <button type="button" class="button" onclick={() => location.reload()}>{words.live.reload}</button>
    </main>
  {/await}
{:else if sessions.state.kind === 'in'}
  <Shell session={sessions.state.session}>
    {#if wanted === null || lacks !== null}<NotFound {lacks} />
    {:else if Page !== null}{#key `${route.path.startsWith('/ip/') ? route.path : ''}${route.at ?? ''}`}<Page
        />{/key}{/if}
  </Shell>
  <AddressMenu />
  <ConfirmDialog />
{:else if sessions.state.kind === 'unknown'}
  <main class="waiting" aria-busy="true">
    <Logo size={40} />
    {#if sessions.state.problem !== null}<p class="dim" role="status">{words.live.staleNever}</p>{/if}
  </main>
{/if}
<Toasts />

<style>
  .waiting {
    display: grid;
    place-content: center;
    justify-items: center;
    gap: 16px;
    min-height: 100vh;
    color: var(--accent);
  }
</style>
