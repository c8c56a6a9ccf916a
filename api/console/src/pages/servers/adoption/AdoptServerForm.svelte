<!-- Adopts one server of a pool with its copies, and asks for what the pool does not say. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import { getAll } from '../../../lib/all';
  import * as api from '../../../lib/api';
  import { Polled } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { PoolServer, ServerAdopted, Network } from '../../compute/dto';
  import { bytes } from '../../compute/fields';
  import Remark from '../../compute/Remark.svelte';
  import { writeSize } from '../../compute/units';
  import { announceDone } from '../../compute/writes';

  const {
    server,
    path,
    host,
    onclose,
  }: { server: PoolServer; path: string; host: string; onclose: () => void } = $props();

  const texts = words.adoption;
  const computeTexts = words.compute;
  const sending = new Sending();
  const networks = new Polled<Network[]>(() => '/networks', { fetch: getAll });
  $effect(() => networks.follow());

  const isServer = $derived(server.has_volume && !server.known);
  /** A network of null means no network, and an empty one means those that the server had. */
  const draft = $state(
    untrack(() => ({
      name: server.name,
      memory: writeSize(server.memory_bytes),
      network: server.networks.length > 0 ? '' : (null as string | null),
      start: false,
    })),
  );

  function request() {
    const settings = !server.described && {
      name: draft.name.trim(),
      memory_bytes: bytes('memory', draft.memory),
    };
    const serverFields = isServer && {
      name: draft.name.trim(),
      network: draft.network || undefined,
      isolated: draft.network === null,
      start: draft.start,
    };
    return { host, ...settings, ...serverFields };
  }

  async function send(): Promise<void> {
    const adopted = await sending.run(() => api.write<ServerAdopted>('POST', path, request()));
    if (adopted === null) return;
    const { name, snapshots, backups, dataset } = adopted;
    announceDone(
      name,
      [
        texts.adopted(name),
        snapshots > 0 && texts.snapshots(snapshots),
        dataset !== null && texts.backups(backups, dataset),
      ]
        .filter(Boolean)
        .join(' '),
    );
    onclose();
  }
</script>

<DialogForm
  title={computeTexts.named(texts.adopt, server.name)}
  submit={texts.adopt}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  {#if !server.described}<Remark>{texts.asks}</Remark>{/if}
  {#if server.has_old_volume}<p>{texts.oldVolume}</p>{/if}
  {#if !isServer && server.new_copies > 0}<p>{texts.onlySnapshots(server.new_copies)}</p>{/if}
  {#if isServer || !server.described}<Field
      name="name"
      autocapitalize="off"
      label={computeTexts.name}
      hint={computeTexts.nameHint}
      {sending}
      bind:value={draft.name}
    />{/if}
  {#if !server.described}<Field
      name="memory"
      label={computeTexts.memory}
      hint={computeTexts.sizeHint}
      {sending}
      bind:value={draft.memory}
    />{/if}
  {#if isServer}
    <Select label={computeTexts.network} bind:value={draft.network}>
      {#if server.networks.length > 0}<option value="">
          {texts.ownNetwork(server.networks.map(({ name }) => name).join(', '))}
        </option>{/if}
      {#each networks.value ?? [] as { name, range } (name)}<option value={name}>
          {name} - {range}
        </option>{/each}
      <option value={null}>{texts.noNetwork}</option>
    </Select>
    <Checkbox label={texts.start} bind:checked={draft.start} />
  {/if}
</DialogForm>
