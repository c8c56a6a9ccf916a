<!-- A new server, from a template or an image. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import LinesField, { linesOf } from '../../components/LinesField.svelte';
  import Select from '../../components/Select.svelte';
  import NicFields from '../compute/NicFields.svelte';
  import type { Created, HostStorage, Image, Templates } from '../compute/dto';
  import Missing from '../compute/Missing.svelte';
  import { aboutTemplate, canRun } from '../compute/readiness';
  import Remark from '../compute/Remark.svelte';
  import { bytes, given, refuse } from '../compute/fields';
  import { announceTask } from '../compute/writes';
  import { lazyWithTexts } from './guest/lazy';
  import Fields from '../failover/safety/Fields.svelte';
  import { AS_DEFAULTS, differences } from '../failover/safety/settings';
  import { forms } from './open-form.svelte';
  import { readCpus } from './cpus';
  import ZoneField from './ZoneField.svelte';

  const { onclose }: { onclose: () => void } = $props();

  /**
   * The choice of an image by its path. The other choices are `ENGINE TEMPLATE`, `image NAME` and
   * `iso NAME`.
   */
  const BY_PATH = 'image';
  /** The choice of a virtual machine's disk by its path. */
  const BY_DISK = 'image-of-machine';
  const texts = words.servers;
  const formTexts = words.serverForms;
  const computeTexts = words.compute;
  const readinessTexts = words.readiness;
  const machineTexts = words.guest.machine;
  const sending = new Sending();
  const templates = new Polled<Templates>(() => '/templates');
  const storage = new Polled<Page<HostStorage>>(() => (may('host.read') ? '/storage' : null));
  const images = new Polled<Image[]>(() => '/images', { fetch: getAll });
  $effect(() => templates.follow());
  $effect(() => images.follow());
  $effect(() => storage.follow());

  const customers = sessions.me?.partitions ?? [];
  const draft = $state({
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
  const lazy = lazyWithTexts(() => import('./limits/NewLimits.svelte'), 'limits');
  let limits = $state<{ request: () => object }>();
  let isUnfolded = $state(false);
  $effect(() => {
    if (isUnfolded) void lazy.load();
  });

  const template = $derived(
    templates.value?.items.find(({ engine, name }) => `${engine} ${name}` === draft.source),
  );
  const offered = $derived(
    (images.value ?? []).filter(
      (image) => customer === 'system' || image.offered_to_all || image.offered_to.includes(customer),
    ),
  );
  const isImage = $derived(draft.source.startsWith('image'));
  const isIso = $derived(draft.source.startsWith('iso '));
  const kind = $derived(
    draft.source.startsWith('qemu ') || isIso || draft.source === BY_DISK ? 'qemu' : 'lxc',
  );
  /** Null for a user who cannot list the hosts. */
  const eligibleHosts = $derived(storage.value?.items.filter((row) => canRun(row, kind)) ?? null);
  const lack = $derived(kind === 'lxc' ? (templates.value?.missing ?? template?.missing) : null);
  const candidates = $derived(
    eligibleHosts?.filter(({ host }) => draft.host === '' || host.name === draft.host) ?? [],
  );
  const needsEmulation = $derived(
    kind === 'qemu' &&
      candidates.length > 0 &&
      candidates.every(({ virtualization }) => virtualization !== 'active'),
  );
  const refused = $derived(
    lack
      ? texts.notReady
      : eligibleHosts?.length === 0
        ? readinessTexts.noHostFor[kind]
        : needsEmulation && !draft.emulate
          ? readinessTexts.needsEmulation
          : null,
  );

  $effect(() => {
    if (eligibleHosts !== null && !eligibleHosts.some(({ host }) => host.name === draft.host))
      draft.host = '';
  });

  function request() {
    const [engine, name] = draft.source.split(' ');
    return {
      name: draft.name.trim(),
      ...(isIso
        ? { iso: name }
        : isImage
          ? { image: name ?? draft.image.trim() }
          : { template: name, engine }),
      root_password: draft.password || undefined,
      ssh_keys: linesOf(draft.keys),
      ...(kind === 'lxc'
        ? { env: linesOf(draft.env), time_zone: given(draft.zone) }
        : {
            engine: kind,
            firmware: draft.firmware,
            cpu_model: given(draft.cpuModel),
            user_data: given(draft.userData) && `${draft.userData.trim()}\n`,
          }),
      memory_bytes: bytes('memory', draft.memory),
      cpus: (readCpus(draft.cpus, kind) ?? refuse('cpus', formTexts.notCpus[kind](draft.cpus))) || undefined,
      ...limits?.request(),
      ...(isIso && { disk_bytes: bytes('disk_bytes', draft.disk) }),
      partition: given(customer),
      host: given(draft.host) ?? 'auto',
      ...differences(AS_DEFAULTS, safety),
      network: given(draft.network),
      address: given(draft.address),
      allow_emulation: kind === 'qemu' && draft.emulate,
      start: draft.start,
    };
  }

  async function send(): Promise<void> {
    const name = draft.name.trim();
    const created = await sending.run(() => api.write<Created>('POST', '/vps', request()));
    if (created === null) return;
    announceTask(name, 'create', created);
    onclose();
    if (created.accounts.length > 0)
      forms.accounts = [
        ...forms.accounts,
        { name, server: created.vps, accounts: created.accounts, echo: created.echo_number },
      ];
  }
</script>

<DialogForm
  title={texts.add}
  submit={formTexts.create}
  {refused}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field
    name="name"
    autocapitalize="off"
    label={computeTexts.name}
    hint={computeTexts.nameHint}
    {sending}
    bind:value={draft.name}
  />
  <Select label={computeTexts.template} hint={aboutTemplate(template)} bind:value={draft.source}>
    {#each templates.value?.items ?? [] as { name, engine, missing } (`${engine} ${name}`)}
      <option value="{engine} {name}">
        {missing === null ? `${name} (${computeTexts.engines[engine]})` : readinessTexts.notReady(name)}
      </option>
    {/each}
    {#if offered.length > 0}<optgroup label={formTexts.images}>
        {#each offered as { id, name, iso } (id)}<option value="{iso ? 'iso' : 'image'} {name}">
            {name}{iso ? ' (ISO)' : ''}
          </option>{/each}
      </optgroup>{/if}
    {#if may('storage.edit')}<option value={BY_PATH}>{formTexts.ownImage}</option><option value={BY_DISK}>
        {machineTexts.ownDisk}
      </option>{/if}
  </Select>
  {#if lack}<Missing {lack} about={texts.notReady} />
  {:else if refused !== null}<Remark>
      {refused}
      {#if eligibleHosts?.length === 0}<a href="/storage">{texts.seeStorage}</a>{/if}
    </Remark>{/if}
  {#if draft.source === BY_PATH}<Field
      name="image"
      label={formTexts.image}
      hint={formTexts.imageHint}
      {sending}
      bind:value={draft.image}
    />{/if}
  {#if kind === 'qemu'}
    {#if draft.source === BY_DISK}<Field
        name="image"
        label={machineTexts.disk}
        hint={machineTexts.diskHint}
        {sending}
        bind:value={draft.image}
      />{/if}
    {#if isIso}<Field
        name="disk_bytes"
        label={machineTexts.emptyDisk}
        hint={machineTexts.emptyDiskHint}
        {sending}
        bind:value={draft.disk}
      />{/if}
    <Select label={machineTexts.firmware} bind:value={draft.firmware}>
      <option value="bios">BIOS</option><option value="uefi">UEFI</option>
    </Select>
    <Select label={machineTexts.cpuModel} hint={machineTexts.cpuModelHint} bind:value={draft.cpuModel}>
      <option value="">{machineTexts.hostModel}</option><option>x86-64-v2</option><option>x86-64-v3</option>
    </Select>
    <Checkbox label={formTexts.emulate} bind:checked={draft.emulate} />
  {/if}
  {#if !isIso}
    <Field
      name="root_password"
      type="password"
      autocomplete="new-password"
      label={texts.password}
      hint={kind === 'qemu'
        ? machineTexts.needsCloudInit
        : isImage
          ? formTexts.passwordNeeded
          : formTexts.passwordHint}
      {sending}
      bind:value={draft.password}
    />
    <LinesField
      name="ssh_keys"
      label={formTexts.sshKeys}
      hint={formTexts.sshKeysHint}
      {sending}
      bind:value={draft.keys}
    />
    {#if kind === 'qemu'}<LinesField
        name="user_data"
        label={machineTexts.userData}
        hint={machineTexts.userDataHint}
        rows={4}
        {sending}
        bind:value={draft.userData}
      />{/if}
  {/if}
  <Field
    name="memory"
    label={computeTexts.memory}
    hint={computeTexts.sizeHint}
    {sending}
    bind:value={draft.memory}
  />
  <Field
    name="cpus"
    inputmode="decimal"
    label={texts.cpus}
    hint={formTexts.cpusHint[kind]}
    {sending}
    bind:value={draft.cpus}
  />
  {#if customers.length > 1}
    <Select label={computeTexts.customer} bind:value={customer}>
      {#each customers as name (name)}<option>{name}</option>{/each}
    </Select>
  {/if}
  {#if may('host.read')}
    <Select
      label={computeTexts.host}
      hint={draft.host === '' ? formTexts.anyHostHint : ''}
      bind:value={draft.host}
    >
      <option value="">{formTexts.anyHost}</option>
      {#each storage.value?.items ?? [] as row (row.host.id)}
        <option value={row.host.name} disabled={!canRun(row, kind)}>
          {canRun(row, kind) ? row.host.name : readinessTexts.hostNotReady(row.host.name)}
        </option>
      {/each}
    </Select>
  {/if}
  <NicFields {customer} {sending} bind:network={draft.network} bind:address={draft.address} />
  {#if kind === 'lxc'}
    <ZoneField hint={formTexts.timeZoneHint} {sending} bind:value={draft.zone} />
    <LinesField
      name="env"
      label={formTexts.variables}
      hint={formTexts.variablesHint}
      {sending}
      bind:value={draft.env}
    />
  {/if}
  {#if may('replication.edit')}<Fields isOfServer bind:draft={safety} />{/if}
  <details bind:open={isUnfolded}>
    <summary>{texts.parts.limits}</summary>
    {#if lazy.Component !== null}<lazy.Component
        engine={kind}
        memory={draft.memory}
        {sending}
        onrefused={() => (isUnfolded = true)}
        bind:this={limits}
      />{/if}
  </details>
  <Checkbox label={formTexts.startNow} bind:checked={draft.start} />
</DialogForm>

<style>
  summary {
    width: fit-content;
    padding-block: 4px;
    color: var(--accent);
    cursor: pointer;
  }
</style>
