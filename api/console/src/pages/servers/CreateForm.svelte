<!-- A new server, from a template or an image. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import Check from '../../components/Check.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Lines, { linesOf } from '../../components/Lines.svelte';
  import Select from '../../components/Select.svelte';
  import NicFields from '../compute/NicFields.svelte';
  import type { Created, HostStorage, Image, Templates } from '../compute/dto';
  import Missing from '../compute/Missing.svelte';
  import { aboutTemplate, canRun } from '../compute/readiness';
  import Remark from '../compute/Remark.svelte';
  import { bytes, given, refuse } from '../compute/fields';
  import { began } from '../compute/writes';
  import { laterWithTexts } from '../guest/later';
  import Fields from '../safety/Fields.svelte';
  import { AS_DEFAULTS, differences } from '../safety/settings';
  import { forms } from './asked.svelte';
  import { readCpus } from './cpus';
  import ZoneField from './ZoneField.svelte';

  const { onclose }: { onclose: () => void } = $props();

  /** The choice of an image by its path. The other choices are `ENGINE TEMPLATE`, `image NAME` and `iso NAME`. */
  const BY_PATH = 'image';
  /** The same for the disk of a virtual machine. */
  const BY_DISK = 'image-of-machine';
  const say = words.servers;
  const form = words.serverForms;
  const shared = words.compute;
  const ready = words.readiness;
  const machine = words.guest.machine;
  const sending = new Sending();
  const templates = new Polled<Templates>(() => '/templates');
  const storage = new Polled<Page<HostStorage>>(() => (may('host.read') ? '/storage' : null));
  const images = new Polled<Image[]>(() => '/images', { fetch: getAll });
  $effect(() => templates.follow());
  $effect(() => images.follow());
  $effect(() => storage.follow());

  const customers = sessions.me?.partitions ?? [];
  const wish = $state({
    name: '',
    source: 'lxc asterisk',
    image: '',
    password: '',
    keys: '',
    env: '',
    zone: '',
    memory: '512M',
    cpus: '',
    host: '',
    network: '',
    address: '',
    start: true,
    emulate: false,
    disk: '20G',
    firmware: 'bios',
    cpuModel: '',
    userData: '',
  });
  let safety = $state({ ...AS_DEFAULTS });
  let customer = $state(customers.includes('system') ? 'system' : (customers[0] ?? ''));
  const later = laterWithTexts(() => import('../limits/NewLimits.svelte'), 'limits');
  let limits = $state<{ request: () => object }>();
  let isUnfolded = $state(false);
  $effect(() => {
    if (isUnfolded) void later.load();
  });

  const template = $derived(
    templates.value?.items.find(({ engine, name }) => `${engine} ${name}` === wish.source),
  );
  const offered = $derived(
    (images.value ?? []).filter(
      (image) => customer === 'system' || image.offered_to_all || image.offered_to.includes(customer),
    ),
  );
  const isImage = $derived(wish.source.startsWith('image'));
  const isIso = $derived(wish.source.startsWith('iso '));
  const kind = $derived(wish.source.startsWith('qemu ') || isIso || wish.source === BY_DISK ? 'qemu' : 'lxc');
  /** Null for a user who cannot list the hosts. */
  const able = $derived(storage.value?.items.filter((row) => canRun(row, kind)) ?? null);
  const lack = $derived(kind === 'lxc' ? (templates.value?.missing ?? template?.missing) : null);
  const candidates = $derived(able?.filter(({ host }) => wish.host === '' || host.name === wish.host) ?? []);
  const needsEmulation = $derived(
    kind === 'qemu' &&
      candidates.length > 0 &&
      candidates.every(({ virtualization }) => virtualization !== 'active'),
  );
  const refused = $derived(
    lack
      ? say.notReady
      : able?.length === 0
        ? ready.noHostFor[kind]
        : needsEmulation && !wish.emulate
          ? ready.needsEmulation
          : null,
  );

  $effect(() => {
    if (able !== null && !able.some(({ host }) => host.name === wish.host)) wish.host = '';
  });

  function request() {
    const [engine, name] = wish.source.split(' ');
    return {
      name: wish.name.trim(),
      ...(isIso
        ? { iso: name }
        : isImage
          ? { image: name ?? wish.image.trim() }
          : { template: name, engine }),
      root_password: wish.password || undefined,
      ssh_keys: linesOf(wish.keys),
      ...(kind === 'lxc'
        ? { env: linesOf(wish.env), time_zone: given(wish.zone) }
        : {
            engine: kind,
            firmware: wish.firmware,
            cpu_model: given(wish.cpuModel),
            user_data: given(wish.userData) && `${wish.userData.trim()}\n`,
          }),
      memory_bytes: bytes('memory', wish.memory),
      cpus: (readCpus(wish.cpus, kind) ?? refuse('cpus', form.notCpus[kind](wish.cpus))) || undefined,
      ...limits?.request(),
      ...(isIso && { disk_bytes: bytes('disk_bytes', wish.disk) }),
      partition: given(customer),
      host: given(wish.host) ?? 'auto',
      ...differences(AS_DEFAULTS, safety),
      network: given(wish.network),
      address: given(wish.address),
      allow_emulation: kind === 'qemu' && wish.emulate,
      start: wish.start,
    };
  }

  async function send(): Promise<void> {
    const name = wish.name.trim();
    const created = await sending.run(() => api.write<Created>('POST', '/vps', request()));
    if (created === null) return;
    began(name, 'create', created);
    onclose();
    if (created.accounts.length > 0)
      forms.accounts = [
        ...forms.accounts,
        { name, server: created.vps, accounts: created.accounts, echo: created.echo_number },
      ];
  }
</script>

<DialogForm
  title={say.add}
  submit={form.create}
  {refused}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field
    name="name"
    autocapitalize="off"
    label={shared.name}
    hint={shared.nameHint}
    {sending}
    bind:value={wish.name}
  />
  <Select label={shared.template} hint={aboutTemplate(template)} bind:value={wish.source}>
    {#each templates.value?.items ?? [] as { name, engine, missing } (`${engine} ${name}`)}
      <option value="{engine} {name}">
        {missing === null ? `${name} (${shared.engines[engine]})` : ready.notReady(name)}
      </option>
    {/each}
    {#if offered.length > 0}<optgroup label={form.images}>
        {#each offered as { id, name, iso } (id)}<option value="{iso ? 'iso' : 'image'} {name}">
            {name}{iso ? ' (ISO)' : ''}
          </option>{/each}
      </optgroup>{/if}
    {#if may('storage.edit')}<option value={BY_PATH}>{form.ownImage}</option><option value={BY_DISK}>
        {machine.ownDisk}
      </option>{/if}
  </Select>
  {#if lack}<Missing {lack} about={say.notReady} />
  {:else if refused !== null}<Remark>
      {refused}
      {#if able?.length === 0}<a href="/storage">{say.seeStorage}</a>{/if}
    </Remark>{/if}
  {#if wish.source === BY_PATH}<Field
      name="image"
      label={form.image}
      hint={form.imageHint}
      {sending}
      bind:value={wish.image}
    />{/if}
  {#if kind === 'qemu'}
    {#if wish.source === BY_DISK}<Field
        name="image"
        label={machine.disk}
        hint={machine.diskHint}
        {sending}
        bind:value={wish.image}
      />{/if}
    {#if isIso}<Field
        name="disk_bytes"
        label={machine.emptyDisk}
        hint={machine.emptyDiskHint}
        {sending}
        bind:value={wish.disk}
      />{/if}
    <Select label={machine.firmware} bind:value={wish.firmware}>
      <option value="bios">BIOS</option><option value="uefi">UEFI</option>
    </Select>
    <Select label={machine.cpuModel} hint={machine.cpuModelHint} bind:value={wish.cpuModel}>
      <option value="">{machine.hostModel}</option><option>x86-64-v2</option><option>x86-64-v3</option>
    </Select>
    <Check label={form.emulate} bind:checked={wish.emulate} />
  {/if}
  {#if !isIso}
    <Field
      name="root_password"
      type="password"
      autocomplete="new-password"
      label={say.password}
      hint={kind === 'qemu' ? machine.needsCloudInit : isImage ? form.passwordNeeded : form.passwordHint}
      {sending}
      bind:value={wish.password}
    />
    <Lines name="ssh_keys" label={form.sshKeys} hint={form.sshKeysHint} {sending} bind:value={wish.keys} />
    {#if kind === 'qemu'}<Lines
        name="user_data"
        label={machine.userData}
        hint={machine.userDataHint}
        rows={4}
        {sending}
        bind:value={wish.userData}
      />{/if}
  {/if}
  <Field name="memory" label={shared.memory} hint={shared.sizeHint} {sending} bind:value={wish.memory} />
  <Field
    name="cpus"
    inputmode="decimal"
    label={say.cpus}
    hint={form.cpusHint[kind]}
    {sending}
    bind:value={wish.cpus}
  />
  {#if customers.length > 1}
    <Select label={shared.customer} bind:value={customer}>
      {#each customers as name (name)}<option>{name}</option>{/each}
    </Select>
  {/if}
  {#if may('host.read')}
    <Select label={shared.host} hint={wish.host === '' ? form.anyHostHint : ''} bind:value={wish.host}>
      <option value="">{form.anyHost}</option>
      {#each storage.value?.items ?? [] as row (row.host.id)}
        <option value={row.host.name} disabled={!canRun(row, kind)}>
          {canRun(row, kind) ? row.host.name : ready.hostNotReady(row.host.name)}
        </option>
      {/each}
    </Select>
  {/if}
  <NicFields {customer} {sending} bind:network={wish.network} bind:address={wish.address} />
  {#if kind === 'lxc'}
    <ZoneField hint={form.timeZoneHint} {sending} bind:value={wish.zone} />
    <Lines name="env" label={form.variables} hint={form.variablesHint} {sending} bind:value={wish.env} />
  {/if}
  {#if may('replication.edit')}<Fields isOfServer bind:wish={safety} />{/if}
  <details bind:open={isUnfolded}>
    <summary>{say.parts.limits}</summary>
    {#if later.Component !== null}<later.Component
        engine={kind}
        memory={wish.memory}
        {sending}
        onrefused={() => (isUnfolded = true)}
        bind:this={limits}
      />{/if}
  </details>
  <Check label={form.startNow} bind:checked={wish.start} />
</DialogForm>

<style>
  summary {
    width: fit-content;
    padding-block: 4px;
    color: var(--accent);
    cursor: pointer;
  }
</style>
