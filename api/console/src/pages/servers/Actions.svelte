<!-- The buttons of a server: the one that fits its state, and the others in a menu. -->
<script lang="ts">
  import { words } from '../../words';
  import ActionButton from '../../components/ActionButton.svelte';
  import MoreMenu from '../../components/MoreMenu.svelte';
  import type { Server } from '../compute/dto';
  import { mayAct } from '../compute/writes';
  import { eject, forms, remove, start } from './open-form.svelte';
  import { fits, statusOf, mainVerb } from './health';
  import { isHeld } from './servers';

  interface Action {
    key: string;
    text: string;
    isOffered: boolean;
    run: () => unknown;
  }

  const { server, inRow = false }: { server: Server; inRow?: boolean } = $props();

  const texts = words.servers;
  const refused = $derived(isHeld(server) ? texts.busy : null);
  const ask = (form: 'clone' | 'rename' | 'move' | 'stop' | 'restart' | 'edit' | 'export') => () =>
    (forms.open = { form, server });
  const all = $derived<Action[]>([
    {
      key: 'takeOver',
      text: texts.takeOver,
      isOffered: mayAct('vps.takeover') && mainVerb(server) === 'takeOver',
      run: () => (forms.open = { form: 'takeover', servers: [server] }),
    },
    {
      key: 'start',
      text: texts.start,
      isOffered: mayAct('vps.operate') && fits('start', server),
      run: () => start(server),
    },
    {
      key: 'stop',
      text: texts.stop,
      isOffered: mayAct('vps.operate') && fits('stop', server),
      run: ask('stop'),
    },
    {
      key: 'restart',
      text: texts.restart,
      isOffered: mayAct('vps.operate') && fits('restart', server),
      run: ask('restart'),
    },
    {
      key: 'eject',
      text: texts.machine.eject,
      isOffered: mayAct('vps.edit') && Boolean(server.iso),
      run: () => eject(server),
    },
    { key: 'clone', text: texts.clone, isOffered: mayAct('vps.edit'), run: ask('clone') },
    {
      key: 'edit',
      text: inRow ? texts.rename : words.compute.edit,
      isOffered: mayAct('vps.edit'),
      run: ask(inRow ? 'rename' : 'edit'),
    },
    { key: 'move', text: texts.move, isOffered: mayAct('vps.takeover'), run: ask('move') },
    {
      key: 'export',
      text: words.compute.export,
      isOffered: mayAct('vps.enter') && server.state !== 'unknown',
      run: ask('export'),
    },
    { key: 'delete', text: texts.delete, isOffered: mayAct('vps.edit'), run: () => remove(server) },
  ]);
  const offered = $derived(all.filter(({ isOffered }) => isOffered));
  /**
   * A restart ends calls and fixes neither a block nor a trunk, so a row offers it only for a
   * silent server.
   */
  const answers = $derived(server.state === 'running' && server.service.state !== 'silent');
  const main = $derived(inRow && answers ? undefined : offered.find(({ key }) => key === mainVerb(server)));
  const others = $derived(offered.filter((action) => action !== main));
</script>

{#snippet button({ text, run }: Action, kind?: 'main' | 'small' | 'item')}
  <ActionButton {...kind && { kind }} label={words.compute.named(text, server.name)} {refused} onclick={run}>
    {text}
  </ActionButton>
{/snippet}

{#if main !== undefined}{@render button(
    main,
    inRow ? 'small' : main.key === 'restart' || main.key === 'stop' ? undefined : 'main',
  )}
{:else if inRow && (server.state === 'unknown' || mainVerb(server) === null || statusOf(server, []).tone === 'bad')}
  <a class="button small" href="/servers/{server.id}" aria-label="{texts.seeWhy}: {server.name}">
    {texts.seeWhy}
  </a>
{/if}
{#if others.length > 0}
  <MoreMenu label={words.compute.menu(server.name)} inHead={!inRow}>
    {#each others as action (action.key)}{@render button(action, 'item')}{/each}
  </MoreMenu>
{/if}
