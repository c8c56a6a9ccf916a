<!-- Changes a network: its name servers, NAT, given addresses and neighbours. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import { sessions } from '../../state/session.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import type { Network } from '../compute/dto';
  import { done } from '../compute/writes';
  import { changedPolicy, policyOf, strangersTo } from './policy';
  import PolicyFields from './PolicyFields.svelte';
  import Services, { addressesIn } from './Services.svelte';

  const { network, onclose }: { network: Network; onclose: () => void } = $props();

  const shared = words.compute;
  const sending = new Sending();
  const { name, partition, own, dns, nat, ...had } = untrack(() => network);
  const wish = $state({ dns: dns.join(', '), nat });
  let policy = $state(policyOf(had));
  const strangers = strangersTo(partition, [...(sessions.me?.partitions ?? []), ...had.open_to]);

  async function send(): Promise<void> {
    const body = { dns: addressesIn(wish.dns), nat: wish.nat, ...changedPolicy(policyOf(had), policy) };
    if ((await sending.run(() => api.write('PATCH', `/networks/${encodeURIComponent(name)}`, body))) === null)
      return;
    done(name, shared.saved(name));
    onclose();
  }
</script>

<DialogForm
  title={shared.named(shared.edit, name)}
  submit={shared.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Services canHaveNat={own !== false} {sending} bind:dns={wish.dns} bind:nat={wish.nat} />
  <PolicyFields {strangers} isShared={partition === 'system'} {sending} bind:policy />
</DialogForm>
