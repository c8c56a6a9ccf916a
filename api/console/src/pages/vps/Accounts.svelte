<!-- The SIP accounts of a new telephone system. The host cannot show their passwords again. -->
<script lang="ts">
  import { words } from '../../words';
  import { Resource } from '../../state/resource.svelte';
  import ShownOnce from '../../components/ShownOnce.svelte';
  import type { Vps } from '../compute/dto';
  import type { NewAccounts } from './asked.svelte';

  const { name, vps, accounts, echo, onclose }: NewAccounts & { onclose: () => void } = $props();

  const say = words.vps;
  const form = words.serverForms;
  // The host may have chosen the address.
  const server = new Resource<Vps>(() => `/vps/${vps ?? name}`);
  $effect(() => server.follow());

  const lines = $derived([
    say.sipServer(server.value?.address ?? name),
    ...accounts.map(({ number, password }) => say.account(number, password)),
    ...(echo === null ? [] : [say.echoNumber(echo)]),
  ]);
</script>

<ShownOnce title={form.accountsOf(name)} secret={lines.join('\n')} {onclose}>
  <p>{form.accountsMore}</p>
</ShownOnce>
