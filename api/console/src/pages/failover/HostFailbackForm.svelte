<!-- Moves the servers back that a takeover or a drain has moved away from a host. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import * as api from '../../lib/api';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { HostTasks, Server } from '../compute/dto';
  import { DEFAULT_DEADLINE, whenIdle } from '../compute/spans';
  import WhenIdle from '../compute/WhenIdle.svelte';
  import Warnings from './Warnings.svelte';
  import WholeHostForm from './WholeHostForm.svelte';

  const { host, onclose }: { host: Server['host']; onclose: () => void } = $props();

  const texts = words.failover;
  const sending = new Sending();
  const allServers = new Polled<Server[]>(() => '/vps', { fetch: getAll });
  $effect(() => allServers.follow());
  /** The servers work where they are, so by default the move waits until no call would be cut. */
  let deadline = $state<string | null>(DEFAULT_DEADLINE);

  const request = () => api.write<HostTasks>('POST', `/hosts/${host.id}/failback`, whenIdle(deadline));
</script>

<WholeHostForm
  title={texts.failBackAllTo(host.name)}
  submit={texts.failBack}
  refused={allServers.value === null && allServers.problem === null ? '' : null}
  {sending}
  {request}
  {onclose}
>
  <p>{texts.failBackHelp}</p>
  <Loading resource={allServers} />
  <Warnings servers={(allServers.value ?? []).filter((server) => server.former_host?.id === host.id)} />
  <WhenIdle {sending} bind:deadline />
</WholeHostForm>
