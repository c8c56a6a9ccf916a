<!-- Changes the address filter of a server, and its allowed addresses. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import { linesOf } from '../../components/Lines.svelte';
  import type { Server } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { done } from '../compute/writes';
  import FilterFields from './FilterFields.svelte';

  const { server, hasAddresses, onclose }: { server: Server; hasAddresses: boolean; onclose: () => void } = $props();

  const say = words.limits;
  const sending = new Sending();
  const had = untrack(() => ({ mode: server.address_filter, allowed: server.allowed_addresses.join('\n') }));
  const wish = $state({ ...had });

  async function send(): Promise<void> {
    const changes = {
      address_filter: wish.mode === had.mode ? undefined : wish.mode,
      allowed_addresses: wish.allowed === had.allowed ? undefined : (linesOf(wish.allowed) ?? []),
    };
    if ((await sending.run(() => api.write('PATCH', `/vps/${server.id}`, changes))) === null) return;
    done(server.name, words.compute.saved(server.name));
    onclose();
  }
</script>

<DialogForm
  title={say.filterOf(server.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <FilterFields {hasAddresses} {sending} bind:mode={wish.mode} bind:allowed={wish.allowed} />
  {#if wish.mode === 'on' && server.filtered.some(({ dropped }) => !dropped)}<Remark>{say.willDrop}</Remark>{/if}
</DialogForm>
