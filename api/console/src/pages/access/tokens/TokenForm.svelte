<!-- Creates an API token, and shows it once. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { User } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { Sending } from '../../../state/sending.svelte';
  import { sessions } from '../../../state/session.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import CheckboxGroup from '../../../components/CheckboxGroup.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import ShownOnce from '../../../components/ShownOnce.svelte';
  import { tokenPath, tokensPath } from './paths';

  type Created = components['schemas']['ApiTokenCreated'];

  const { user, onchange, onclose }: { user: User; onchange: () => void; onclose: () => void } = $props();

  const texts = words.tokens;
  const DAYS = [1, 7, 30, 90, 365];
  const DAY_SECONDS = 86_400;
  const EXAMPLE = `curl${location.protocol === 'https:' ? ' --cacert ca.pem' : ''} -H "Authorization: Bearer $PALISADE_TOKEN" ${location.origin}/api/v1/me`;
  const sending = new Sending();
  const draft = $state({ name: '', read_only: false, partitions: [] as string[] });
  let networks = $state('');
  let days = $state(0);
  let created = $state.raw<Created | null>(null);
  /** The id of a token whose secret never arrived. */
  let lost = $state<string | null>(null);
  /** Stays the same after a lost answer, so that trying again leaves no unknown token behind. */
  let key = api.newIdempotencyKey();

  const customers = $derived(user.partitions.length > 0 ? user.partitions : (sessions.me?.partitions ?? []));

  async function create(): Promise<Created> {
    if (lost !== null) await api.write('DELETE', tokenPath(user.email, lost));
    lost = null;
    const body = {
      ...draft,
      name: draft.name.trim(),
      networks: networks.match(/[^\s,;]+/g) ?? [],
      ...(days > 0 ? { seconds: days * DAY_SECONDS } : {}),
    };
    return api.write<Created>('POST', tokensPath(user), body, { 'idempotency-key': key });
  }

  async function submit(): Promise<void> {
    if (draft.name.trim() === '') return sending.refuse('name', texts.nameEmpty);
    created = await sending.run(create);
    onchange();
    const { problem } = sending;
    if (problem === null || problem.status === 0 || problem.status >= 500) return;
    key = api.newIdempotencyKey();
    lost =
      problem.code === 'already_created_secret_not_recoverable' ? String(problem.members['token']) : null;
    if (lost !== null) sending.refuse('token', texts.lost);
  }
</script>

{#if created !== null}
  <ShownOnce title={texts.ready(safeText(created.name))} secret={created.token} {onclose}>
    <p>{texts.example}</p>
    <p class="mono dim">{EXAMPLE}</p>
  </ShownOnce>
{:else}
  <DialogForm
    title={texts.create}
    submit={lost === null ? texts.submit : texts.recreate}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={submit}
    {onclose}
  >
    <Field name="name" label={words.access.name} hint={texts.nameHint} {sending} bind:value={draft.name} />
    <Checkbox label={texts.readOnly} bind:checked={draft.read_only} />
    <Select label={texts.expires} bind:value={days}>
      <option value={0}>{words.access.never}</option>
      {#each DAYS as value (value)}<option {value}>{texts.after(value)}</option>{/each}
    </Select>
    {#if customers.length > 1}<CheckboxGroup
        legend={texts.customers}
        hint={texts.customersHint}
        names={customers}
        bind:chosen={draft.partitions}
      />{/if}
    <Field name="networks" label={texts.networks} hint={texts.networksHint} {sending} bind:value={networks} />
  </DialogForm>
{/if}
