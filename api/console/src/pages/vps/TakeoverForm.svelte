<!-- Starts servers from a recovery point, each on the host that has it. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { fullTime, shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { may } from '../../state/session.svelte';
  import Check from '../../components/Check.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Point, Started, Vps } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { began, refuse } from '../compute/writes';
  import { forEach } from './several';

  /** Without a `point`, each server goes on from its newest. */
  const { servers, point, onclose }: { servers: readonly Vps[]; point: Point | undefined; onclose: () => void } = $props();

  const say = words.vps;
  const sending = new Sending();
  /** After a refusal, only the refused servers are left. */
  let left = $state.raw(untrack(() => servers));
  let reason = $state('');
  let isOff = $state(false);
  let typed = $state('');

  const moves = $derived(
    left.flatMap((vps) => {
      const { host, taken_at: at } = point ?? vps.recovery ?? {};
      return host && at ? [{ vps, host, at }] : [];
    }),
  );
  const only = $derived(servers.length === 1 ? moves[0] : undefined);
  const sources = $derived([...new Set(servers.map(({ host }) => host.name))]);
  const word = $derived(only?.vps.name ?? sources.join(' '));

  function takeOver(vps: Vps): Promise<Started> {
    const to = (point ?? vps.recovery)?.host?.id;
    return api.write<Started>('POST', `/vps/${vps.id}/takeover`, { to, point: point?.id, source_is_off: isOff, reason: reason.trim() });
  }

  async function request(): Promise<void> {
    if (typed.trim() !== word) refuse('typed', words.ask.type(word));
    if (only !== undefined) return began(only.vps.name, 'takeover', await takeOver(only.vps));
    const refusals = await forEach('takeOver', left, takeOver);
    if (refusals.size === 0) return;
    left = left.filter(({ id }) => refusals.has(id));
    refuse('servers', [...refusals.values()].join(' '));
  }

  async function send(): Promise<void> {
    if ((await sending.run(request)) !== null) onclose();
  }
</script>

<DialogForm title={only ? say.takeOverOn(only.vps.name, only.host.name) : say.several.takeOver(left.length)} submit={say.takeOver} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  {#if only !== undefined}
    <p>{say.takeOverMore(only.vps.host.name, fullTime(only.at))}</p>
  {:else}
    <p>{say.takeOverSeveralMore}</p>
    <ul>{#each moves as { vps, host, at } (vps.id)}<li><strong>{vps.name}</strong> {say.goesOn(host.name, shortTime(at, clock.now))}</li>{/each}</ul>
  {/if}
  <p class="dim">{say.macKept}</p>
  <Field name="reason" label={say.reason} hint={say.reasonHint} {sending} bind:value={reason} />
  {#if may('vps.takeover.force') && sources.length === 1}<Check label={say.sourceIsOff(sources.join())} bind:checked={isOff} />{/if}
  {#if isOff}<Remark tone="bad">{say.sourceIsOffMore}</Remark>{/if}
  <Field name="typed" autocapitalize="off" label={words.ask.type(word)} {sending} bind:value={typed} />
</DialogForm>
