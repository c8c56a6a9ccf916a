<!--
  A new pool on a host. The form stays open until the pool is made, since only the host knows
  whether a place suits.
-->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import LinesField from '../../../components/LinesField.svelte';
  import Select from '../../../components/Select.svelte';
  import { Awaited } from '../../compute/completion';
  import type { HostStorage, Started } from '../../compute/dto';
  import { bytes, given, refuse } from '../../compute/fields';
  import { announceDone } from '../../compute/writes';
  import { FILE_BYTES, freeName, placesFor, refusalOf, usableKinds, type Place } from './pool';

  const { row, onclose }: { row: HostStorage; onclose: () => void } = $props();

  const texts = words.storage;
  const computeTexts = words.compute;
  const sending = new Sending();
  const task = new Awaited();
  $effect(() => () => task.leave());

  const kinds = untrack(() => [...usableKinds(row), 'rbd']);
  const draft = $state({
    name: '',
    kind: kinds.includes('btrfs') ? 'btrfs' : (kinds[0] ?? ''),
    size: '8G',
    path: '',
  });
  const ceph = $state({ ceph_config: '', ceph_keyring: '' });
  const places = $derived(placesFor(draft.kind));
  let place = $derived<Place>(places[0] ?? 'loop');
  const proposed = $derived(freeName(row, draft.kind));

  function fileBytes(): number {
    const wanted = bytes('loop', draft.size);
    return FILE_BYTES[0] <= wanted && wanted <= FILE_BYTES[1]
      ? wanted
      : refuse('loop', texts.refusals.notSize);
  }

  async function make(name: string): Promise<void> {
    const site =
      place === 'loop'
        ? { loop_bytes: fileBytes() }
        : place === 'existing'
          ? { path: given(draft.path) ?? refuse('path', texts.refusals.noPath) }
          : {};
    await task.finish(
      name,
      'make_pool',
      await api.write<Started>('POST', '/storage/pools', {
        host: row.host.id,
        name,
        kind: draft.kind,
        ...site,
        ...(draft.kind === 'rbd' && ceph),
      }),
    );
  }

  async function send(): Promise<void> {
    const name = given(draft.name) ?? proposed;
    if ((await sending.run(() => make(name))) === null) {
      const refusal = refusalOf(sending.problem);
      if (refusal !== null) sending.refuse(refusal.field, refusal.text);
      return;
    }
    announceDone(name, computeTexts.added(name));
    onclose();
  }
</script>

<DialogForm
  title="{texts.addPool}: {row.host.name}"
  submit={sending.busy ? texts.making : computeTexts.add}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Select label={texts.kind} bind:value={draft.kind}>
    {#each kinds as kind (kind)}<option value={kind}>{texts.kindFor(kind)}</option>{/each}
  </Select>
  <Field
    name="name"
    autocapitalize="off"
    placeholder={proposed}
    label={computeTexts.name}
    {sending}
    bind:value={draft.name}
  />
  {#if draft.kind === 'rbd'}
    <Field
      name="path"
      autocapitalize="off"
      label={texts.ceph.pool}
      hint={texts.ceph.poolHint}
      {sending}
      bind:value={draft.path}
    />
    <LinesField
      name="ceph_config"
      rows={3}
      label={texts.ceph.config}
      hint={texts.ceph.configHint}
      {sending}
      bind:value={ceph.ceph_config}
    />
    <LinesField
      name="ceph_keyring"
      label={texts.ceph.keyring}
      hint={texts.ceph.keyringHint}
      {sending}
      bind:value={ceph.ceph_keyring}
    />
  {:else}
    <Select
      label={texts.location}
      hint={place === 'usual' && draft.kind === 'btrfs' ? texts.usualOnBtrfs : ''}
      bind:value={place}
    >
      {#each places as name (name)}<option value={name}>{texts.sites[name]}</option>{/each}
    </Select>
    {#if place === 'loop'}<Field
        name="loop"
        label={texts.size}
        hint={draft.kind === 'qcow2' ? texts.newSizeHint : `${texts.newSizeHint} ${texts.canGrow}`}
        {sending}
        bind:value={draft.size}
      />{/if}
    {#if place === 'existing'}<Field
        name="path"
        autocapitalize="off"
        label={draft.kind === 'zfs' ? texts.zfsDataset : texts.path}
        hint={texts.pathHints[draft.kind] ?? ''}
        {sending}
        bind:value={draft.path}
      />{/if}
  {/if}
</DialogForm>
