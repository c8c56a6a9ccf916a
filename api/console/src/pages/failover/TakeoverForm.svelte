<!-- Starts servers from a recovery point, each on the host that has it. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { fullTime } from '../../lib/format';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import type { Point, Started, Server } from '../compute/dto';
  import { refuse } from '../compute/fields';
  import { announceTask } from '../compute/writes';
  import { writeEach } from '../servers/bulk';
  import TakeoverFields, { newDraft } from './TakeoverFields.svelte';
  import Targets from './Targets.svelte';
  import Warnings from './Warnings.svelte';

  /** Without a `point`, each server starts from its newest recovery point. */
  const {
    servers,
    point,
    onclose,
  }: { servers: readonly Server[]; point: Point | undefined; onclose: () => void } = $props();

  const texts = words.failover;
  const sending = new Sending();
  /** After a refusal, only the refused servers are left. */
  let left = $state.raw(untrack(() => servers));
  let draft = $state(newDraft());

  /** In a shared pool, the cluster chooses the host. */
  const pointOf = (server: Server | undefined) => point ?? (server?.shared_with ? null : server?.recovery);
  const only = $derived.by(() => {
    const [server] = servers;
    const { host, taken_at: at } = pointOf(server) ?? {};
    return servers.length === 1 && server && host && at ? { vps: server, host, at } : undefined;
  });
  const word = $derived(only?.vps.name ?? [...new Set(servers.map(({ host }) => host.name))].join(' '));

  function takeOver(server: Server): Promise<Started> {
    const to = pointOf(server)?.host?.id;
    return api.write<Started>('POST', `/vps/${server.id}/takeover`, {
      to,
      point: point?.id,
      source_is_off: draft.isOff,
      reason: draft.reason.trim(),
    });
  }

  async function request(): Promise<void> {
    if (draft.typed.trim() !== word) refuse('typed', words.ask.type(word));
    if (only !== undefined) return announceTask(only.vps.name, 'takeover', await takeOver(only.vps));
    const refusals = await writeEach('takeOver', left, takeOver);
    if (refusals.size === 0) return;
    left = left.filter(({ id }) => refusals.has(id));
    refuse('servers', [...refusals.values()].join(' '));
  }

  async function send(): Promise<void> {
    if ((await sending.run(request)) !== null) onclose();
  }
</script>

<DialogForm
  title={only ? texts.takeOverOn(only.vps.name, only.host.name) : words.servers.several.takeOver(left.length)}
  submit={texts.takeOver}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  {#if only !== undefined}<p>{texts.takeOverHelp(only.vps.host.name, fullTime(only.at))}</p>{:else}<Targets
      servers={left}
    />{/if}
  <Warnings servers={left} />
  <TakeoverFields servers={left} {word} {sending} bind:draft />
</DialogForm>
