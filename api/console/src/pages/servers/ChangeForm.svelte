<!-- The name of a server, or all its settings beside the storage that it uses. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Resource } from '../../state/resource.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { isProvider, sessions } from '../../state/session.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Facts from '../../components/Facts.svelte';
  import Field from '../../components/Field.svelte';
  import Loading from '../../components/Loading.svelte';
  import Select from '../../components/Select.svelte';
  import type { Server, ServerWithUsage } from '../compute/dto';
  import { writeSize } from '../compute/units';
  import { bytes, refuse, whole } from '../compute/fields';
  import { announceDone } from '../compute/writes';
  import { readCpus, writeCpus } from './cpus';
  import Exclusion from './Exclusion.svelte';
  import { storageFacts } from './facts';
  import ZoneField from './ZoneField.svelte';

  const { server, onlyName, onclose }: { server: Server; onlyName: boolean; onclose: () => void } = $props();

  const texts = words.servers;
  const formTexts = words.serverForms;
  const computeTexts = words.compute;
  const sending = new Sending();
  const usage = new Resource<ServerWithUsage>(() => `/vps/${server.id}`);
  $effect(() => {
    if (!onlyName) return usage.follow();
  });

  const draft = $state(
    untrack(() => ({
      name: server.name,
      memory: writeSize(server.memory_bytes),
      cpus: writeCpus(server.cpus),
      grace: String(server.grace_seconds),
      priority: String(server.priority),
      zone: server.time_zone ?? '',
      exclusion: server.exclude_from_backup,
      partition: server.partition,
    })),
  );
  const customers = isProvider() ? (sessions.me?.partitions ?? []) : [];

  /** Returns only what differs, so that another user's change of the rest stays. */
  function changes() {
    const cpus =
      readCpus(draft.cpus, server.engine) ?? refuse('cpus', formTexts.notCpus[server.engine](draft.cpus));
    const before = { ...server, cpus: server.cpus ?? 0, time_zone: server.time_zone ?? '' };
    const all = {
      name: draft.name.trim(),
      memory_bytes: bytes('memory', draft.memory),
      cpus,
      grace_seconds: whole('grace', draft.grace, 0, 600),
      priority: whole('priority', draft.priority, 0, 1000),
      time_zone: draft.zone.trim(),
      exclude_from_backup: draft.exclusion,
      partition: draft.partition,
    };
    return Object.fromEntries(
      Object.entries(all).filter(([name, value]) => before[name as keyof typeof all] !== value),
    );
  }

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('PATCH', `/vps/${server.id}`, changes()))) === null) return;
    announceDone(server.name, computeTexts.saved(draft.name.trim()));
    onclose();
  }
</script>

<DialogForm
  title={computeTexts.named(onlyName ? texts.rename : computeTexts.edit, server.name)}
  submit={computeTexts.save}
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
  {#if !onlyName}
    <Field
      name="memory"
      label={computeTexts.memory}
      hint="{computeTexts.sizeHint} {server.engine === 'qemu'
        ? formTexts.atNextStart
        : formTexts.memoryAtOnce}"
      {sending}
      bind:value={draft.memory}
    />
    <Field
      name="cpus"
      inputmode="decimal"
      label={texts.cpus}
      hint="{formTexts.cpusHint[server.engine]} {server.engine === 'qemu'
        ? formTexts.atNextStart
        : formTexts.atOnce}"
      {sending}
      bind:value={draft.cpus}
    />
    <Field
      name="grace"
      inputmode="numeric"
      label={texts.grace}
      hint={formTexts.graceHint}
      {sending}
      bind:value={draft.grace}
    />
    <Field
      name="priority"
      inputmode="numeric"
      label={texts.priority}
      hint="{formTexts.priorityHint} {isProvider() ? '' : formTexts.priorityOfProvider}"
      {sending}
      bind:value={draft.priority}
    />
    {#if server.engine === 'lxc'}<ZoneField
        hint="{formTexts.timeZoneHint} {formTexts.atOnce}"
        {sending}
        bind:value={draft.zone}
      />{/if}
    {#if customers.length > 1}
      <Select
        label={computeTexts.customer}
        hint={draft.partition === server.partition ? '' : formTexts.newOwner}
        bind:value={draft.partition}
      >
        {#each customers as name (name)}<option>{name}</option>{/each}
      </Select>
    {/if}
    <Exclusion bind:value={draft.exclusion} />
    <div>
      <h3>{texts.storage}</h3>
      <Loading resource={usage} />
      {#if usage.value !== null}<Facts facts={storageFacts(usage.value)} />{/if}
    </div>
  {/if}
</DialogForm>

<style>
  h3 {
    margin: 0 0 -10px;
    font-size: 14px;
    font-weight: 600;
  }
</style>
