<!-- The buttons of a server: the one that fits its state, and the others in a menu. -->
<script lang="ts">
  import { words } from '../../words';
  import Act from '../../components/Act.svelte';
  import More from '../../components/More.svelte';
  import type { Vps } from '../compute/dto';
  import { mayAct } from '../compute/writes';
  import { eject, forms, remove, start } from './asked.svelte';
  import { fits, lampOf, mainVerb } from './health';
  import { isHeld } from './servers';

  interface Action {
    key: string;
    text: string;
    isOffered: boolean;
    run: () => unknown;
  }

  const { vps, inRow = false }: { vps: Vps; inRow?: boolean } = $props();

  const say = words.vps;
  const refused = $derived(isHeld(vps) ? say.busy : null);
  const ask = (form: 'clone' | 'rename' | 'move' | 'stop' | 'restart' | 'edit' | 'export') => () =>
    (forms.open = { form, vps });
  const all = $derived<Action[]>([
    {
      key: 'takeOver',
      text: say.takeOver,
      isOffered: mayAct('vps.takeover') && mainVerb(vps) === 'takeOver',
      run: () => (forms.open = { form: 'takeover', servers: [vps] }),
    },
    {
      key: 'start',
      text: say.start,
      isOffered: mayAct('vps.operate') && fits('start', vps),
      run: () => start(vps),
    },
    { key: 'stop', text: say.stop, isOffered: mayAct('vps.operate') && fits('stop', vps), run: ask('stop') },
    {
      key: 'restart',
      text: say.restart,
      isOffered: mayAct('vps.operate') && fits('restart', vps),
      run: ask('restart'),
    },
    {
      key: 'eject',
      text: say.machine.eject,
      isOffered: mayAct('vps.edit') && Boolean(vps.iso),
      run: () => eject(vps),
    },
    { key: 'clone', text: say.clone, isOffered: mayAct('vps.edit'), run: ask('clone') },
    {
      key: 'edit',
      text: inRow ? say.rename : words.compute.edit,
      isOffered: mayAct('vps.edit'),
      run: ask(inRow ? 'rename' : 'edit'),
    },
    { key: 'move', text: say.move, isOffered: mayAct('vps.takeover'), run: ask('move') },
    {
      key: 'export',
      text: words.compute.export,
      isOffered: mayAct('vps.enter') && vps.state !== 'unknown',
      run: ask('export'),
    },
    { key: 'delete', text: say.delete, isOffered: mayAct('vps.edit'), run: () => remove(vps) },
  ]);
  const offered = $derived(all.filter(({ isOffered }) => isOffered));
  /** A restart ends calls and fixes neither a block nor a trunk, so a row offers it only for a silent server. */
  const answers = $derived(vps.state === 'running' && vps.service.state !== 'silent');
  const main = $derived(inRow && answers ? undefined : offered.find(({ key }) => key === mainVerb(vps)));
  const others = $derived(offered.filter((action) => action !== main));
</script>

{#snippet button({ text, run }: Action, kind?: 'main' | 'small' | 'item')}
  <Act {...kind && { kind }} label={words.compute.named(text, vps.name)} {refused} onclick={run}>{text}</Act>
{/snippet}

{#if main !== undefined}{@render button(
    main,
    inRow ? 'small' : main.key === 'restart' || main.key === 'stop' ? undefined : 'main',
  )}
{:else if inRow && (vps.state === 'unknown' || mainVerb(vps) === null || lampOf(vps, []).tone === 'bad')}
  <a class="button small" href="/servers/{vps.id}" aria-label="{say.seeWhy}: {vps.name}">{say.seeWhy}</a>
{/if}
{#if others.length > 0}
  <More label={words.compute.menu(vps.name)} inHead={!inRow}>
    {#each others as action (action.key)}{@render button(action, 'item')}{/each}
  </More>
{/if}
