<!-- A new dataset: where backups go, and which of them stay. Also changes a `dataset`. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { refresh } from '../../../state/polled.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import { may, reachesAll } from '../../../state/session.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import ShownOnce from '../../../components/ShownOnce.svelte';
  import { completion } from '../../compute/completion';
  import type { Dataset, DatasetWritten, HostStorage } from '../../compute/dto';
  import { refuse, whole } from '../../compute/fields';
  import { placeName, placesOf } from '../../compute/places';
  import { announceTask, announceDone } from '../../compute/writes';
  import KeyFields from './KeyFields.svelte';
  import { kindOf, KINDS, locationOf, variablesOf, type Keys, type Kind } from './repository';

  const { dataset, onclose }: { dataset: Dataset | null; onclose: () => void } = $props();

  const PERIODS = ['last', 'daily', 'weekly', 'monthly'] as const;
  const USUAL = { last: 0, daily: 14, weekly: 8, monthly: 6 };
  const MOST = 64;
  const texts = words.backups;
  const remote = words.repositories;
  const computeTexts = words.compute;
  const sending = new Sending();
  const waiting = new AbortController();
  const storage = new Resource<Page<HostStorage>>(() => '/storage');
  $effect(() => storage.follow());

  const places = $derived(placesOf(storage.value?.items ?? []));
  const draft = $state(untrack(() => draftOf(dataset)));
  let keys = $state<Keys>({});
  const name = $derived(draft.name.trim());
  /**
   * The password that the cluster has generated. A retry sends it, since the failed attempt may
   * have created the repository.
   */
  let made = $state<string | null>(null);
  /** The task that opens the repository. */
  let opening = $state<string | null>(null);
  let found = $state<number | null>(null);

  // Once the form is closed, a message says how the task has ended.
  $effect(() => () => {
    waiting.abort();
    if (opening !== null) announceTask(name, 'tidy_repository', { task: opening });
  });

  function draftOf(old: Dataset | null) {
    const [last = '', daily = '', weekly = '', monthly = ''] = PERIODS.map((period) =>
      String(old?.[`keep_${period}`] ?? USUAL[period]),
    );
    const kind = (old?.repository ? kindOf(old.repository.location) : 'pool') as Kind | 'pool';
    const secrets = {
      location: '',
      password: '',
      hasNewKeys: old === null,
      withState: old?.repository?.with_state ?? may('host.members'),
      neverDelete: old?.repository?.never_delete ?? false,
    };
    return {
      name: old?.name ?? '',
      kind,
      place: old === null ? '' : placeName(old.host.name, old.pool),
      recent: old?.keep_recent ?? true,
      last,
      daily,
      weekly,
      monthly,
      check: old?.check ?? true,
      ...secrets,
    };
  }

  function repository(kind: Kind) {
    const restic = dataset === null ? locationOf(kind, draft.location) : undefined;
    return {
      restic,
      variables: draft.hasNewKeys ? variablesOf(kind, keys) : undefined,
      password: draft.password || (made ?? undefined),
      with_state: draft.withState,
      never_delete: draft.neverDelete === draftOf(dataset).neverDelete ? undefined : draft.neverDelete,
    };
  }

  function request() {
    const elsewhere = draft.kind !== 'pool' && repository(draft.kind);
    const place =
      dataset !== null && !elsewhere
        ? {}
        : (places.get(draft.place) ?? refuse('pool', (elsewhere ? remote : texts).poolMissing));
    const counts = PERIODS.map((period) => [
      `keep_${period}`,
      whole(period, draft[period].trim() || '0', 0, MOST),
    ]);
    return {
      ...place,
      keep_recent: draft.recent,
      ...Object.fromEntries(counts),
      check: draft.check,
      ...elsewhere,
    };
  }

  async function write(): Promise<void> {
    if (draft.password !== '') made = null;
    const written = await (dataset === null
      ? api.write<DatasetWritten>('POST', '/datasets', { name, ...request() })
      : api.write<DatasetWritten>('PATCH', `/datasets/${name}`, request()));
    if (draft.kind === 'pool') return;
    made = written.password ?? made;
    opening = written.task;
    await completion(opening, waiting.signal).finally(() => (opening = null));
    found =
      (await api.get<Page<Dataset>>('/datasets')).items.find((candidate) => candidate.name === name)
        ?.backups ?? 0;
  }

  async function send(): Promise<void> {
    if ((await sending.run(write)) === null) return;
    if (made !== null) return refresh();
    announceDone(
      name,
      dataset !== null
        ? computeTexts.saved(name)
        : found === null
          ? computeTexts.added(name)
          : remote.opened(name, found),
    );
    onclose();
  }
</script>

{#if made !== null && sending.problem === null}
  <ShownOnce title={remote.passwordOf(name)} secret={made} {onclose}>
    <p><strong>{remote.keepElsewhere}</strong> {remote.keepElsewhereHelp}</p>
    <p class="dim" role="status">{found === null ? remote.opening : remote.opened(name, found)}</p>
  </ShownOnce>
{:else}
  <DialogForm
    title={dataset === null ? texts.add : computeTexts.named(computeTexts.edit, name)}
    submit={opening !== null ? remote.opening : dataset === null ? computeTexts.add : computeTexts.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={send}
    {onclose}
  >
    {#if dataset === null}
      <Field
        name="name"
        autocapitalize="off"
        placeholder="vault"
        label={computeTexts.name}
        {sending}
        bind:value={draft.name}
      />
      {#if may('storage.edit') && reachesAll()}
        <Select label={remote.keptIn} hint={remote.about} bind:value={draft.kind}>
          {#each Object.entries(remote.kinds) as [kind, text] (kind)}<option value={kind}>
              {text}
            </option>{/each}
        </Select>
      {/if}
    {/if}
    {#if draft.kind !== 'pool'}
      {@const { example, needed, optional } = KINDS[draft.kind]}
      {#if dataset === null}<Field
          name="restic"
          autocapitalize="off"
          placeholder={example}
          label={remote.location}
          hint={remote.locationHint}
          {sending}
          bind:value={draft.location}
        />
      {:else if needed.length + optional.length > 0}<Checkbox
          label={remote.newKeys}
          bind:checked={draft.hasNewKeys}
        />{/if}
      {#if draft.hasNewKeys}<KeyFields kind={draft.kind} {sending} bind:keys />{/if}
      <Field
        name="password"
        type="password"
        autocomplete="new-password"
        label={remote.password}
        hint={dataset === null ? remote.passwordHint : remote.passwordKept}
        {sending}
        bind:value={draft.password}
      />
    {/if}
    {#if dataset === null || draft.kind !== 'pool'}
      <Select
        label={computeTexts.pool}
        hint={(draft.kind === 'pool' ? texts : remote).poolHint}
        bind:value={draft.place}
      >
        <option value="">{words.jobs.choose}</option>
        {#each places.keys() as place (place)}<option>{place}</option>{/each}
      </Select>
    {/if}
    <Checkbox label={texts.keepRecent} bind:checked={draft.recent} />
    <p class="dim">{texts.retentionHelp}</p>
    <div>
      {#each PERIODS as period (period)}<Field
          name={period}
          inputmode="numeric"
          label={texts.periods[period]}
          {sending}
          bind:value={draft[period]}
        />{/each}
    </div>
    {#if draft.kind !== 'pool'}<Checkbox label={remote.neverDelete} bind:checked={draft.neverDelete} />{/if}
    <Checkbox label={texts.check} bind:checked={draft.check} />
    {#if draft.kind !== 'pool' && may('host.members')}<Checkbox
        label={remote.withState}
        bind:checked={draft.withState}
      />{/if}
    {#if draft.kind !== 'pool' && draft.withState}<p class="dim">{remote.stateLacks}</p>{/if}
  </DialogForm>
{/if}

<style>
  div {
    display: grid;
    grid-template-columns: repeat(2, minmax(0, 1fr));
    gap: 16px;
  }
</style>
