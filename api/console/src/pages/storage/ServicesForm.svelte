<!-- Changes the name servers and the NAT of a network. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import type { Network } from '../compute/dto';
  import { done } from '../compute/writes';
  import Services, { addressesIn } from './Services.svelte';

  const { network, onclose }: { network: Network; onclose: () => void } = $props();

  const shared = words.compute;
  const sending = new Sending();
  const { name, own, dns, nat } = untrack(() => network);
  const wish = $state({ dns: dns.join(', '), nat });

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('PATCH', `/networks/${encodeURIComponent(name)}`, { dns: addressesIn(wish.dns), nat: wish.nat }))) === null) return;
    done(name, shared.saved(name));
    onclose();
  }
</script>

<DialogForm title={shared.named(shared.edit, name)} submit={shared.save} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  <Services canHaveNat={own !== false} {sending} bind:dns={wish.dns} bind:nat={wish.nat} />
</DialogForm>
