<!-- One more address of a server, or another one in place of an old one. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import NicFields from '../compute/NicFields.svelte';
  import type { Server, ServerAddress } from '../compute/dto';
  import type { Link } from '../compute/link';
  import Remark from '../compute/Remark.svelte';
  import { given, refuse } from '../compute/fields';
  import { announceDone } from '../compute/writes';
  import { pathOf } from './open-form.svelte';
  import { MAX_NICS, networksOf, placement } from './nics';
  import { flawOf, readMac } from './mac';

  const { server, old, onclose }: { server: Server; old: ServerAddress | null; onclose: () => void } =
    $props();

  const texts = words.servers;
  const formTexts = words.serverForms;
  const computeTexts = words.compute;
  const sending = new Sending();
  const draft = $state(
    untrack(() => ({ network: old?.network ?? server.network ?? '', address: '', mac: '' })),
  );
  let link = $state.raw<Link | null>(null);

  const { nic, removed } = $derived(placement(server.nics, draft.network, link, old?.address ?? null));
  const isNewNic = $derived(nic === null && link !== null);
  const isFull = $derived(isNewNic && server.nics.length >= MAX_NICS);
  const hasMac = $derived(isNewNic && !isFull && old === null);
  const hint = $derived(
    nic !== null
      ? formTexts.onNic(nic.name)
      : isFull
        ? formTexts.nicsFull(MAX_NICS)
        : isNewNic
          ? formTexts.onNewNic
          : '',
  );

  function mac(): string | null | undefined {
    if (!hasMac || given(draft.mac) === undefined) return undefined;
    return flawOf(draft.mac) === null ? readMac(draft.mac) : refuse('mac', formTexts.unusableMac(draft.mac));
  }

  function write(): Promise<unknown> {
    const body = { network: given(draft.network), address: given(draft.address) };
    return old === null
      ? api.write('POST', `/vps/${server.id}/addresses`, { ...body, mac: mac() })
      : api.write('PUT', pathOf(server, old.address), body);
  }

  async function send(): Promise<void> {
    if ((await sending.run(write)) === null) {
      if (sending.problem?.code === 'address_in_use') sending.refuse('address', sending.message);
      if (sending.problem?.code === 'mac_in_use') sending.refuse('mac', sending.message);
      return;
    }
    announceDone(
      server.name,
      old === null ? formTexts.addressAdded(server.name) : formTexts.addressChanged(server.name),
    );
    onclose();
  }
</script>

<DialogForm
  title={old === null ? formTexts.addAddressTo(server.name) : texts.changeAddress(old.address)}
  submit={old === null ? computeTexts.add : texts.change}
  refused={isFull ? hint : null}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <NicFields
    customer={server.partition}
    currentNetworks={networksOf(server)}
    {hint}
    label={old === null ? computeTexts.address : formTexts.newAddress}
    {sending}
    bind:network={draft.network}
    bind:address={draft.address}
    bind:link
  />
  {#if hasMac}<Field
      name="mac"
      class="field mono"
      autocapitalize="off"
      label={texts.mac}
      hint={formTexts.anyMac}
      {sending}
      bind:value={draft.mac}
    />{/if}
  <p>{texts.addressApplies[server.engine]}</p>
  {#if old !== null}<Remark>
      {texts.phonesLose(old.address)}
      {removed === null ? '' : texts.nicRemoved(removed.name, removed.mac)}
    </Remark>{/if}
</DialogForm>
