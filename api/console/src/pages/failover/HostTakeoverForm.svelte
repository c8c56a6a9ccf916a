<!-- Takes over all servers of a host. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAllBy } from '../../lib/all';
  import * as api from '../../lib/api';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { HostTasks, Server } from '../compute/dto';
  import { canBeTakenOver } from '../compute/readiness';
  import { refuse } from '../compute/fields';
  import TakeoverFields, { newDraft } from './TakeoverFields.svelte';
  import Targets from './Targets.svelte';
  import Warnings from './Warnings.svelte';
  import WholeHostForm from './WholeHostForm.svelte';

  const { host, onclose }: { host: Server['host']; onclose: () => void } = $props();

  const texts = words.failover;
  const sending = new Sending();
  const allServers = new Polled<Server[]>(() => '/vps', {
    fetch: (path, signal) => getAllBy<Server>(({ id }) => id, path, signal, { host: host.id }),
  });
  $effect(() => allServers.follow());

  const servers = $derived((allServers.value ?? []).toSorted((a, b) => b.priority - a.priority));
  const on = $derived(servers.filter(({ wanted }) => wanted === 'running'));
  const eligible = $derived(on.filter(canBeTakenOver));
  let draft = $state(newDraft());

  async function request(): Promise<HostTasks> {
    if (draft.typed.trim() !== host.name) refuse('typed', words.ask.type(host.name));
    return api.write<HostTasks>('POST', `/hosts/${host.id}/takeover`, {
      force: draft.isOff,
      reason: draft.reason.trim(),
    });
  }
</script>

<WholeHostForm
  title={texts.takeOverAllOf(host.name)}
  submit={texts.takeOver}
  refused={eligible.length === 0 ? texts.noneLeft : null}
  {sending}
  {request}
  {onclose}
>
  <Loading resource={allServers} />
  {#if eligible.length > 0}
    <Targets servers={on} off={servers.filter((server) => !on.includes(server))} />
    <Warnings servers={eligible} />
    <TakeoverFields servers={eligible} word={host.name} {sending} bind:draft />
  {:else if allServers.value !== null}
    <p>{servers.length === 0 ? texts.here(0) : texts.noPoints}</p>
  {/if}
</WholeHostForm>
