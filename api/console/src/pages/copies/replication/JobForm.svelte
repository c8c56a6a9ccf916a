<!-- Adds a job, or changes `job`. The link of a new job to one host or site is measured first. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { hosts } from '../../../state/cluster.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import { may, sessions } from '../../../state/session.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import CheckboxGroup from '../../../components/CheckboxGroup.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { Dataset, HostStorage, Job, Measured, Site, Server } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';
  import { refuse } from '../../compute/fields';
  import { announceDone } from '../../compute/writes';
  import FailoverFields from './FailoverFields.svelte';
  import Forecast from './Forecast.svelte';
  import {
    ANY_HOST,
    changedSettings,
    CYCLES,
    destination,
    failover,
    isToSite,
    selection,
    settings,
    SHORTEST_WITH_START,
    siteTarget,
    draftOf,
  } from './draft';

  /** `site` is the only target that a new job may have. */
  const {
    kind,
    job,
    site,
    onclose,
  }: { kind: Job['kind']; job: Job | null; site: string | null; onclose: () => void } = $props();

  const texts = words.jobs;
  const computeTexts = words.compute;
  const sending = new Sending();
  const before = untrack(() => draftOf(job, kind, site));
  let draft = $state({ ...before });
  const isBackup = $derived(kind === 'backup');
  const servers = new Polled<Page<Pick<Server, 'name'>>>(() => (may('vps.read') ? '/vps-names' : null));
  const datasets = new Polled<Page<Dataset>>(() => (isBackup ? '/datasets' : null));
  const pairings = new Polled<Page<Site>>(() => (isBackup || job !== null ? null : '/sites'));
  const storage = new Polled<Page<HostStorage>>(() => (isBackup || job !== null ? null : '/storage'));
  $effect(() => storage.follow());
  $effect(() => pairings.follow());
  $effect(() => servers.follow());
  $effect(() => datasets.follow());

  const targets = $derived(
    (isBackup ? datasets.value?.items : hosts.cluster?.hosts)?.map(({ name }) => name) ?? [],
  );
  const sites = $derived(
    (pairings.value?.items ?? []).filter(({ role }) => role === 'target').map(({ name }) => name),
  );
  const hasNoPool = (name: string) =>
    storage.value?.items.some(({ host, pools }) => host.name === name && pools.length === 0) ?? false;
  const hasStart = $derived(draft.every >= SHORTEST_WITH_START);
  /** A measurement holds for the host and the servers that it was made with. */
  const link = $derived(JSON.stringify([draft.target, draft.selection, draft.listed]));
  let measured = $state.raw<{ link: string; answer: Measured | null } | null>(null);
  const mustMeasure = $derived(
    job === null && !isBackup && draft.target !== ANY_HOST && measured?.link !== link,
  );

  $effect(() => {
    if (isBackup && draft.target === '' && targets.length === 1) draft.target = targets[0] ?? '';
  });

  function request() {
    if (job !== null) {
      const isSame = draft.selection === before.selection && draft.listed.join() === before.listed.join();
      const target = draft.target === before.target ? {} : destination(draft, kind);
      return {
        ...target,
        ...(job.follows_defaults ? changedSettings(draft, before, kind) : settings(draft, kind)),
        ...failover(draft, before, kind),
        ...(isSame ? {} : selection(draft)),
      };
    }
    if (draft.name.trim() === '') refuse('name', texts.nameMissing);
    return {
      name: draft.name.trim(),
      ...destination(draft, kind),
      ...settings(draft, kind),
      ...failover(draft, before, kind),
      ...selection(draft),
    };
  }

  async function send(): Promise<void> {
    const body = await sending.run(async () => request());
    if (body === null) return;
    if (mustMeasure) {
      // A link that cannot be measured now does not forbid the job.
      measured = {
        link,
        answer: await sending.run(() =>
          api.write<Measured>('POST', '/links/measure', { ...destination(draft, kind), ...selection(draft) }),
        ),
      };
      return;
    }
    const name = draft.name.trim();
    if (
      (await sending.run(() =>
        job === null ? api.write('POST', '/schedules', body) : api.write('PATCH', `/schedules/${name}`, body),
      )) === null
    )
      return;
    announceDone(name, job === null ? computeTexts.added(name) : computeTexts.saved(name));
    route.filter({ job: name, runs: null });
    onclose();
  }
</script>

<DialogForm
  title={job === null
    ? texts.add[kind] + (site === null ? '' : `: ${site}`)
    : computeTexts.named(computeTexts.edit, job.name)}
  submit={job !== null
    ? computeTexts.save
    : !mustMeasure
      ? computeTexts.add
      : sending.busy
        ? texts.measuring
        : texts.measure}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  {#if job?.follows_defaults}<Remark tone="plain">{texts.leavesDefaults[kind]}</Remark>{/if}
  {#if job === null}
    <Field
      name="name"
      autocapitalize="off"
      placeholder={isBackup ? 'nightly' : 'offsite'}
      label={computeTexts.name}
      {sending}
      bind:value={draft.name}
    />
  {/if}
  {#if !isToSite(before)}
    <Select
      label={isBackup ? computeTexts.dataset : sites.length > 0 ? texts.toHostOrSite : computeTexts.toHost}
      bind:value={draft.target}
    >
      <option value="">{texts.choose}</option>
      {#if !isBackup}<option value={ANY_HOST}>{texts.anyHost}</option>{/if}
      {#each targets as name (name)}<option value={name} disabled={hasNoPool(name)}>
          {hasNoPool(name) ? texts.withoutPool(name) : name}
        </option>{/each}
      {#if sites.length > 0}<optgroup label={words.titles.sites}>
          {#each sites as name (name)}<option value={siteTarget(name)}>{name}</option>{/each}
        </optgroup>{/if}
    </Select>
  {/if}
  <Select label={words.titles.servers} bind:value={draft.selection}>
    <option value="all">{texts.allServers}</option>
    <option value="listed">{texts.listed}</option>
    {#each sessions.me?.partitions ?? [] as name (name)}<option value="partition {name}">
        {texts.allOf(name)}
      </option>{/each}
  </Select>
  {#if draft.selection === 'listed'}<CheckboxGroup
      legend={texts.listed}
      names={(servers.value?.items ?? []).map(({ name }) => name)}
      bind:chosen={draft.listed}
    />{/if}
  <Select label={texts.cycle} bind:value={draft.every}>
    {#each CYCLES as minutes (minutes)}<option value={minutes}>{texts.every(minutes)}</option>{/each}
  </Select>
  <div class="pair">
    <Field
      name="at"
      placeholder="HH:MM"
      maxlength={5}
      disabled={!hasStart}
      label={texts.initial[kind]}
      hint={hasStart ? texts.initialHint : texts.initialRefused}
      {sending}
      bind:value={draft.at}
    />
    <Field name="time_zone" disabled={!hasStart} label={texts.zone} {sending} bind:value={draft.zone} />
  </div>
  <div class="pair">
    {#if !isBackup}<Field
        name="keep"
        inputmode="numeric"
        label={texts.keep}
        {sending}
        bind:value={draft.keep}
      />{/if}
    <Field
      name="limit"
      inputmode="numeric"
      placeholder={texts.noLimit}
      label={texts.limit}
      {sending}
      bind:value={draft.limit}
    />
  </div>
  {#if isToSite(draft)}<p class="dim">{texts.atSiteHelp}</p>{:else if !isBackup}<FailoverFields
      {sending}
      bind:draft
    />{/if}
  <Checkbox label={texts.enabled} bind:checked={draft.enabled} />
  <div role="status" class:unseen={measured?.link !== link}>
    {#if measured?.link === link}
      {#if measured.answer === null}<Remark>{texts.notMeasured}</Remark>{:else}<Forecast
          measured={measured.answer}
          {draft}
        />{/if}
    {/if}
  </div>
</DialogForm>

<style>
  .pair {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(170px, 1fr));
    gap: 16px;
  }
</style>
