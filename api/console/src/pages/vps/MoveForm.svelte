<!-- Moves a server to another host, or back to its former one. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { hosts } from '../../state/cluster.svelte';
  import { Sending } from '../../state/sending.svelte';
  import Check from '../../components/Check.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import type { Started, Vps } from '../compute/dto';
  import { whenIdle } from '../compute/spans';
  import WhenIdle from '../compute/WhenIdle.svelte';
  import { began } from '../compute/writes';
  import { mayHaveCalls } from './servers';

  const { vps, verb, onclose }: { vps: Vps; verb: 'move' | 'failback'; onclose: () => void } = $props();

  const say = words.vps;
  const sending = new Sending();
  const others = (hosts.cluster?.hosts ?? []).filter(({ id, draining }) => id !== vps.host.id && !draining).map(({ name }) => name);
  const isBack = $derived(verb === 'failback');
  let to = $state(others[0] ?? '');
  let deadline = $state<string | null>(null);
  let wantsLive = $state(true);
  const canBeLive = $derived(!isBack && vps.engine === 'qemu' && vps.booted);
  const isLive = $derived(canBeLive && wantsLive);

  async function send(): Promise<void> {
    const started = await sending.run(() => api.write<Started>('POST', `/vps/${vps.id}/${verb}`, { ...(!isBack && { to: to.trim() }), ...(isLive ? { live: true } : whenIdle(deadline)) }));
    if (started === null) return;
    began(vps.name, 'move', started);
    onclose();
  }
</script>

<DialogForm title={isBack ? say.failBackTo(vps.former_host?.name ?? '') : words.compute.named(say.move, vps.name)} submit={isBack ? say.failBack : say.move} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  <p>{isLive ? words.guest.liveMore : say.moveMore}</p>
  {#if !isBack && others.length > 0}
    <Select label={words.compute.toHost} bind:value={to}>{#each others as name (name)}<option>{name}</option>{/each}</Select>
  {:else if !isBack}
    <!-- Not every user may list the hosts. -->
    <Field name="to" autocapitalize="off" label={words.compute.toHost} {sending} bind:value={to} />
  {/if}
  {#if canBeLive}<Check label={words.guest.live} bind:checked={wantsLive} />{/if}
  {#if mayHaveCalls(vps) && !isLive}<WhenIdle {sending} calls={vps.service.calls} bind:deadline />{/if}
</DialogForm>
