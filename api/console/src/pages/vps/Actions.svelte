<!-- The buttons of a server. -->
<script lang="ts">
  import { words } from '../../words';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import type { Vps } from '../compute/dto';
  import { forms, remove, restart, start } from './asked.svelte';
  import { isHeld } from './servers';

  const { vps, inRow = false }: { vps: Vps; inRow?: boolean } = $props();

  const say = words.vps;
  const refused = $derived(isHeld(vps) ? say.busy : null);
  const isOn = $derived(vps.wanted === 'running' && vps.state !== 'failed');
  const ask = (form: 'clone' | 'rename' | 'move' | 'stop' | 'edit') => () => (forms.open = { form, vps });
</script>

{#snippet button(text: string, onclick: () => unknown)}
  <Act {...inRow ? { kind: 'small' } : {}} label={words.compute.named(text, vps.name)} {refused} {onclick}>{text}</Act>
{/snippet}

{#if may('vps.operate')}
  {@render button(isOn ? say.stop : say.start, isOn ? ask('stop') : () => start(vps))}
  {#if !isOn && vps.wanted === 'running'}{@render button(say.stop, ask('stop'))}{/if}
  {#if isOn && !inRow}{@render button(say.restart, () => restart(vps))}{/if}
{/if}
{#if may('vps.edit')}
  {@render button(say.clone, ask('clone'))}
  {@render button(inRow ? say.rename : words.compute.edit, ask(inRow ? 'rename' : 'edit'))}
{/if}
{#if may('vps.takeover')}{@render button(say.move, ask('move'))}{/if}
{#if may('vps.edit')}{@render button(say.delete, () => remove(vps))}{/if}
