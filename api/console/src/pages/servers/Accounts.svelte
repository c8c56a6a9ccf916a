<!-- The SIP accounts of a new telephone system. The host cannot show their passwords again. -->
<script lang="ts">
  import { words } from '../../words';
  import { Resource } from '../../state/resource.svelte';
  import ShownOnce from '../../components/ShownOnce.svelte';
  import type { Server } from '../compute/dto';
  import type { NewAccounts } from './open-form.svelte';

  const { name, server, accounts, echo, onclose }: NewAccounts & { onclose: () => void } = $props();

  const texts = words.servers;
  const formTexts = words.serverForms;
  // The host may have chosen the address.
  const polledServer = new Resource<Server>(() => `/vps/${server ?? name}`);
  $effect(() => polledServer.follow());

  const lines = $derived([
    texts.sipServer(polledServer.value?.address ?? name),
    ...accounts.map(({ number, password }) => texts.account(number, password)),
    ...(echo === null ? [] : [texts.echoNumber(echo)]),
  ]);
</script>

<ShownOnce title={formTexts.accountsOf(name)} secret={lines.join('\n')} {onclose}>
  <p>{formTexts.accountsHelp}</p>
</ShownOnce>
