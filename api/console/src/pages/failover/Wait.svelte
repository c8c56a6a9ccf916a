<!-- How long a takeover of these servers of one host will wait. -->
<script lang="ts">
  import { clock } from '../../state/clock.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { may } from '../../state/session.svelte';
  import type { HostServers, Server } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { waitOf } from './wait';

  const { host, servers }: { host: Server['host']; servers: readonly Server[] } = $props();

  const source = new Polled<HostServers>(() => (may('host.read') ? `/hosts/${host.id}/servers` : null));
  $effect(() => source.follow());

  const { text, isWarning } = $derived(waitOf(host.name, servers, source.value?.lease ?? null, clock.now));
</script>

<Remark tone={isWarning ? 'warn' : 'plain'}>{text}</Remark>
