<!-- The SIP accounts of a new telephone system. The host cannot show their passwords again. -->
<script lang="ts">
  import { words } from '../../words';
  import { Resource } from '../../state/resource.svelte';
  import ShownOnce from '../../components/ShownOnce.svelte';
  import type { Server } from '../compute/dto';
  import type { NewAccounts } from './asked.svelte';

  const { name, server, accounts, echo, onclose }: NewAccounts & { onclose: () => void } = $props();

  const say = words.servers;
  const form = words.serverForms;
  // The host may have chosen the address.
  const polledServer = new Resource<Server>(() => `/vps/${server ?? name}`);
  $effect(() => polledServer.follow());

  const lines = $derived([
    say.sipServer(polledServer.value?.address ?? name),
    ...accounts.map(({ number, password }) => say.account(number, password)),
    ...(echo === null ? [] : [say.echoNumber(echo)]),
  ]);
</script>

<ShownOnce title={form.accountsOf(name)} secret={lines.join('\n')} {onclose}>
  <p>{form.accountsMore}</p>
</ShownOnce>
