<!-- A copy of a server under another name and address. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { Resource } from '../../state/resource.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { may } from '../../state/session.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import NicFields from '../compute/NicFields.svelte';
  import type { Job, Started, Server } from '../compute/dto';
  import { isOnLink, type Link } from '../compute/link';
  import { given } from '../compute/fields';
  import { announceTask } from '../compute/writes';
  import { addressesOf } from './nics';
  import Exclusion from './Exclusion.svelte';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const texts = words.servers;
  const formTexts = words.serverForms;
  const computeTexts = words.compute;
  const sending = new Sending();
  const mayInclude = may('replication.edit') && may('host.read');
  const jobs = new Resource<Page<Job>>(() => '/schedules');
  $effect(() => {
    if (mayInclude) return jobs.follow();
  });

  const draft = $state(
    untrack(() => ({
      name: `${server.name.slice(0, 25)}-clone`,
      network: server.network ?? '',
      address: '',
      replicate: '',
      start: true,
      withTrunks: false,
    })),
  );
  let exclusion = $state<Server['exclude_from_backup']>('never');
  let link = $state.raw<Link | null>(null);

  const replications = $derived((jobs.value?.items ?? []).filter(({ kind }) => kind === 'replication'));
  const anyway = $derived(
    replications
      .filter((job) => job.selection === 'all' || job.partition === server.partition)
      // Such a job selects only the servers that get the defaults.
      .filter((job) => !job.follows_defaults || server.replication_jobs.includes(job.name))
      .map(({ name }) => name),
  );
  const hint = $derived(
    anyway.length > 0
      ? formTexts.includedAnyway(anyway.join(', '))
      : jobs.value !== null && replications.length === 0
        ? formTexts.noJob
        : '',
  );
  const first = $derived(server.nics[0]);
  const leavesLink = $derived(
    first !== undefined && first.addresses.length > 1 && link !== null && !isOnLink(first, link),
  );

  async function send(): Promise<void> {
    const body = {
      name: draft.name.trim(),
      network: given(draft.network),
      address: given(draft.address),
      replicate: given(draft.replicate),
      exclude_from_backup: exclusion,
      start: draft.start,
      ...(draft.withTrunks && { with_trunks: true }),
    };
    const started = await sending.run(() => api.write<Started>('POST', `/vps/${server.id}/clone`, body));
    if (started === null) return;
    announceTask(body.name, 'clone', started);
    onclose();
  }
</script>

<DialogForm
  title={computeTexts.named(texts.clone, server.name)}
  submit={texts.clone}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>{formTexts.basedOn} <strong>{server.name}</strong></p>
  <Field
    name="name"
    autocapitalize="off"
    label={computeTexts.name}
    hint={computeTexts.nameHint}
    {sending}
    bind:value={draft.name}
  />
  <NicFields
    customer={server.partition}
    currentNetworks={server.network === null ? [] : [server.network]}
    {sending}
    bind:network={draft.network}
    bind:address={draft.address}
    bind:link
  />
  {#if addressesOf(server).length > 1}<p>
      {leavesLink ? formTexts.cloneElsewhere : formTexts.cloneAddresses}
    </p>{/if}
  {#if mayInclude}
    <Select label={formTexts.include} {hint} bind:value={draft.replicate}>
      <option value="">{anyway.length > 0 ? formTexts.noFurtherJob : formTexts.notIncluded}</option>
      {#each replications.filter(({ selection }) => selection === 'listed') as { name, to, to_auto: isAuto, to_site: site } (name)}<option
          value={name}
        >
          {name} → {site ?? (isAuto ? formTexts.anyHost : to?.name)}
        </option>{/each}
    </Select>
  {/if}
  <Exclusion bind:value={exclusion} />
  <Checkbox label={computeTexts.withTrunks} bind:checked={draft.withTrunks} />
  <Checkbox label={formTexts.startNow} bind:checked={draft.start} />
</DialogForm>
