<!--
  Makes a new server from an exported file or a machine's root file system, or sends a second pass.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { getAll } from '../../../lib/all';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import { isProvider, may, sessions } from '../../../state/session.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { HostStorage, MovedIn, Network, Started } from '../../compute/dto';
  import { given, refuse } from '../../compute/fields';
  import { placesOf } from '../../compute/places';
  import { size } from '../../compute/units';
  import { announceTask } from '../../compute/writes';
  import Changes from './Changes.svelte';

  const { onclose }: { onclose: () => void } = $props();

  const id = $props.id();
  const texts = words.archives;
  const computeTexts = words.compute;
  const sending = new Sending();
  const request = new AbortController();
  $effect(() => () => request.abort());
  const networks = new Polled<Network[]>(() => '/networks', { fetch: getAll });
  const storage = new Polled<Page<HostStorage>>(() => (may('host.read') ? '/storage' : null));
  $effect(() => networks.follow());
  $effect(() => storage.follow());

  const customers = sessions.me?.partitions ?? [];
  const places = $derived(placesOf(storage.value?.items ?? []));
  /** A network of null means no network. */
  const draft = $state({
    name: '',
    network: '' as string | null,
    address: '',
    place: '',
    partition: customers.includes('system') ? 'system' : (customers[0] ?? ''),
    start: true,
    withTrunks: false,
    keepSettings: false,
    isUpdate: false,
  });
  let files = $state<FileList | null>(null);
  const file = $derived(files?.[0]);

  let moved = $state.raw<MovedIn | null>(null);

  async function update(): Promise<void> {
    const path = `/vps/${encodeURIComponent(given(draft.name) ?? refuse('name', texts.updateHint))}`;
    const chosen = file ?? refuse('file', texts.noFile);
    const answer = await api.upload<MovedIn>('PUT', `${path}/import`, {}, chosen, request.signal);
    if (draft.start) await api.write('POST', `${path}/start`);
    moved = answer;
  }

  async function upload(): Promise<void> {
    const networkFields =
      draft.network === null
        ? { isolated: 'true' }
        : { network: draft.network, address: given(draft.address) };
    const params = {
      name: given(draft.name),
      ...networkFields,
      ...places.get(draft.place),
      partition: draft.partition,
      start: String(draft.start),
      ...(draft.withTrunks && { with_trunks: 'true' }),
      ...(draft.keepSettings && { keep_settings: 'true' }),
    };
    const chosen = file ?? refuse('file', texts.noFile);
    const started = await api.upload<Started>('POST', '/vps-imports', params, chosen, request.signal);
    announceTask(given(draft.name) ?? chosen.name, 'import', started);
    moved = started.moved_in ?? null;
    if (moved?.test_boot) announceTask(draft.name.trim(), 'drill', { task: moved.test_boot });
  }

  async function send(): Promise<void> {
    if ((await sending.run(draft.isUpdate ? update : upload)) !== null && moved === null) onclose();
  }
</script>

{#if moved !== null}<Changes name={draft.name.trim()} {moved} {onclose} />{:else}
  <DialogForm
    title={texts.importServer}
    submit={sending.busy ? texts.uploading : texts.import}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={send}
    {onclose}
  >
    <div>
      <label for={id}>{texts.file}</label>
      <input
        {id}
        type="file"
        class="field"
        aria-invalid={sending.isWrong('file')}
        aria-describedby="{id}-hint"
        bind:files
      />
      <p id="{id}-hint" class="dim small">{texts.fileHint}</p>
    </div>
    <Field
      name="name"
      autocapitalize="off"
      label={computeTexts.name}
      hint={draft.isUpdate ? texts.updateHint : texts.nameHint}
      {sending}
      bind:value={draft.name}
    />
    {#if may('vps.enter')}<Checkbox label={texts.update} bind:checked={draft.isUpdate} />{/if}
    {#if !draft.isUpdate}
      {#if customers.length > 1}
        <Select label={computeTexts.customer} bind:value={draft.partition}>
          {#each customers as name (name)}<option>{name}</option>{/each}
        </Select>
      {/if}
      <Select label={computeTexts.network} bind:value={draft.network}>
        <option value="">{texts.ownNetwork}</option>
        {#each networks.value ?? [] as { name, range } (name)}<option value={name}>
            {name} - {range}
          </option>{/each}
        <option value={null}>{texts.noNetwork}</option>
      </Select>
      {#if draft.network !== null && networks.value?.length}<Field
          name="address"
          label={computeTexts.address}
          hint={texts.addressHint}
          {sending}
          bind:value={draft.address}
        />{/if}
      {#if places.size > 1}
        <Select label={texts.place} bind:value={draft.place}>
          <option value="">{texts.anyPlace}</option>
          {#each places.keys() as place (place)}<option>{place}</option>{/each}
        </Select>
      {/if}
      {#if draft.network !== null}<Checkbox
          label={computeTexts.withTrunks}
          bind:checked={draft.withTrunks}
        />{/if}
      {#if isProvider()}<Checkbox label={computeTexts.keepSettings} bind:checked={draft.keepSettings} />{/if}
    {/if}
    <Checkbox label={texts.start} bind:checked={draft.start} />
    <p role="status" class:unseen={!sending.busy}>
      {sending.busy && file !== undefined ? texts.keepOpen(size(file.size)) : ''}
    </p>
  </DialogForm>
{/if}
