<!-- Changes the address filter of a server, and its allowed addresses. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import { linesOf } from '../../../components/LinesField.svelte';
  import type { Server } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';
  import { announceDone } from '../../compute/writes';
  import FilterFields from './FilterFields.svelte';

  const { server, hasAddresses, onclose }: { server: Server; hasAddresses: boolean; onclose: () => void } =
    $props();

  const texts = words.limits;
  const sending = new Sending();
  const original = untrack(() => ({
    mode: server.address_filter,
    allowed: server.allowed_addresses.join('\n'),
  }));
  const draft = $state({ ...original });

  async function send(): Promise<void> {
    const changes = {
      address_filter: draft.mode === original.mode ? undefined : draft.mode,
      allowed_addresses: draft.allowed === original.allowed ? undefined : (linesOf(draft.allowed) ?? []),
    };
    if ((await sending.run(() => api.write('PATCH', `/vps/${server.id}`, changes))) === null) return;
    announceDone(server.name, words.compute.saved(server.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.filterOf(server.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <FilterFields {hasAddresses} {sending} bind:mode={draft.mode} bind:allowed={draft.allowed} />
  {#if draft.mode === 'on' && server.filtered.some(({ dropped }) => !dropped)}<Remark>
      {texts.willDrop}
    </Remark>{/if}
</DialogForm>
