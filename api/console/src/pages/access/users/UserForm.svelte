<!-- Adds a user, or changes the one with `id`. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page, UserRole, UserWritten } from '../../../lib/dto';
  import { passwordProblem } from '../../../lib/password';
  import { safeText } from '../../../lib/text';
  import { attempt } from '../../../state/attempt';
  import { Polled } from '../../../state/polled.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import { sessions } from '../../../state/session.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import CheckboxGroup from '../../../components/CheckboxGroup.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import NewPassword from '../../../components/NewPassword.svelte';
  import Select from '../../../components/Select.svelte';
  import type { DefaultsEffect } from '../../compute/dto';
  import type { LoginMail } from './login-mail.svelte';
  import { changedFields, isOfCustomer, mayGetAlerts, type Draft } from './users';

  interface Props {
    id: string | null;
    start: Draft;
    mail: LoginMail;
    /** `byMail` means that the new user is to get log-in details by mail. */
    ondone: (done: UserWritten, byMail: boolean) => void;
    onclose: () => void;
  }

  const { id, start, mail, ondone, onclose }: Props = $props();

  const texts = words.users;
  const TABS = ['general', 'notifications'] as const;
  const accessTexts = words.access;
  const sending = new Sending();
  const roles = new Resource<Page<UserRole>>(() => '/roles');
  const before = untrack(() => start);
  const draft = $state({ ...before });
  // The first administrator is the person at the keyboard, who needs no link.
  let byLink = $state(before.role !== 'administrator');
  let password = $state('');
  let repeated = $state('');
  let byMail = $state(true);
  const mails = $state({ each_attack: false, daily_summary: false });
  /** Null until it is chosen: the role then decides. */
  let alerts = $state<boolean | null>(null);
  let tab = $state<(typeof TABS)[number]>('general');

  $effect(() => roles.follow());

  const role = $derived(roles.value?.items.find(({ name }) => name === draft.role));
  const isAdministrator = $derived(draft.role === 'administrator');
  const mayHaveAll = $derived(role?.global && sessions.me?.all_partitions);
  const mayMail = $derived(id === null && mail.isPossible && draft.status === 'active');
  const mayChoose = $derived(role?.privileges.includes('sip.read') ?? false);
  const reach = $derived(isAdministrator ? [] : draft.partitions);
  const mayChooseAlerts = $derived(role !== undefined && mayGetAlerts(role, reach));
  /** Administrators get alerts automatically once the cluster has defaults. */
  const cluster = new Polled<DefaultsEffect>(() =>
    tab === 'notifications' && isAdministrator ? '/readiness/defaults' : null,
  );
  $effect(() => cluster.follow());
  const offered = $derived(
    (roles.value?.items ?? []).filter(({ name }) => name !== 'administrator' || sessions.me?.all_partitions),
  );

  function mistake(): [string, string] | null {
    if (draft.email.trim() === '') return ['email', texts.emailEmpty];
    if (role === undefined) return ['role', texts.roleEmpty];
    if (draft.partitions.length === 0 && !mayHaveAll) return ['partitions', texts.customerEmpty];
    return id !== null || byLink ? null : passwordProblem(password, repeated);
  }

  async function submit(): Promise<void> {
    // Only the first tab has fields that can be wrong.
    tab = 'general';
    const error = mistake();
    if (error !== null) return sending.refuse(...error);
    const after = { ...draft, email: draft.email.trim(), partitions: reach };
    const body = id === null ? { ...after, ...(byLink ? {} : { password }) } : changedFields(before, after);
    if (Object.keys(body).length === 0) return onclose();
    const done = await sending.run(() =>
      id === null
        ? api.write<UserWritten>('POST', '/users', body)
        : api.write<UserWritten>('PUT', `/users/${id}`, body),
    );
    if (done === null) return;
    const choice = {
      each_attack: mayChoose && mails.each_attack,
      daily_summary: mayChoose && mails.daily_summary,
      ...(mayChooseAlerts && alerts !== null && { alerts }),
    };
    if (choice.each_attack || choice.daily_summary || 'alerts' in choice)
      await attempt('notifications', () => api.write('PUT', `/users/${done.user.id}/notifications`, choice));
    ondone(done, mayMail && byMail);
  }
</script>

<DialogForm
  title={id === null ? texts.add : accessTexts.editNamed(safeText(before.email))}
  submit={id === null ? accessTexts.add : accessTexts.save}
  busy={sending.busy || roles.value === null || (id === null && !mail.isKnown)}
  problem={roles.problem?.message ?? sending.message}
  onsubmit={submit}
  {onclose}
>
  {#if id === null}
    <div class="tabs">
      {#each TABS as name (name)}<button
          type="button"
          aria-pressed={tab === name}
          onclick={() => (tab = name)}
        >
          {texts.tabs[name]}
        </button>{/each}
    </div>
  {/if}
  {#if tab === 'notifications'}
    {#if mayChooseAlerts}<Checkbox
        label={isOfCustomer(reach) ? accessTexts.mails.ownAlerts : accessTexts.mails.kinds.alerts}
        bind:checked={
          () => alerts ?? cluster.value?.defaults.chosen ?? false, (checked) => (alerts = checked)
        }
      />{/if}
    {#if mayChoose}
      <Checkbox label={accessTexts.mails.kinds.each_attack} bind:checked={mails.each_attack} />
      <Checkbox label={accessTexts.mails.kinds.daily_summary} bind:checked={mails.daily_summary} />
    {/if}
    <p class="dim">
      {role === undefined ? texts.roleEmpty : mayChoose ? accessTexts.mails.ofOwn : accessTexts.mails.mayNot}
      {accessTexts.mails.always}
    </p>
    {#if !mail.isPossible}<p class="dim">{accessTexts.mails.noServer}</p>{/if}
  {:else}
    <Field
      name="email"
      inputmode="email"
      autocapitalize="off"
      label={accessTexts.email}
      {sending}
      bind:value={draft.email}
    />
    <div class="pairs">
      <Field name="first_name" label={texts.firstName} {sending} bind:value={draft.first_name} />
      <Field name="last_name" label={texts.lastName} {sending} bind:value={draft.last_name} />
      <Field name="phone" type="tel" label={texts.phone} {sending} bind:value={draft.phone} />
      <Field name="fax" type="tel" label={texts.fax} {sending} bind:value={draft.fax} />
      <Select label={accessTexts.role} bind:value={draft.role}>
        <option value="" disabled>{texts.choose}</option>
        {#each offered as { name } (name)}<option value={name}>{name}</option>{/each}
      </Select>
      <Select label={texts.status} bind:value={draft.status}>
        <option value="active">{texts.states.active}</option>
        <option value="suspended">{texts.states.suspended}</option>
      </Select>
    </div>
    {#if isAdministrator}
      <p class="dim small">{texts.administratorHint}</p>
    {:else}
      <CheckboxGroup
        legend={words.titles.customers}
        hint="{texts.systemHint} {mayHaveAll ? texts.globalHint : ''}"
        names={sessions.me?.partitions ?? []}
        bind:chosen={draft.partitions}
      />
    {/if}
    {#if id === null}
      <Select label={texts.firstSignIn} bind:value={byLink}>
        <option value={true}>{texts.byLink}</option>
        <option value={false}>{texts.byPassword}</option>
      </Select>
      {#if !byLink}<NewPassword {sending} bind:password bind:repeated />{/if}
    {/if}
    {#if mayMail}
      <div>
        <Checkbox label={texts.mail.wanted} bind:checked={byMail} />
        {#if byMail && !byLink}<p class="dim small">{texts.mail.noPassword}</p>{/if}
      </div>
    {/if}
  {/if}
</DialogForm>

<style>
  .tabs {
    display: flex;
    gap: 24px;
  }

  .tabs button {
    padding: 4px 0 8px;
    border: 0;
    border-bottom: 2px solid transparent;
    background: none;
    color: var(--dim);
    cursor: pointer;
  }

  .tabs [aria-pressed='true'] {
    border-color: var(--accent);
    color: var(--ink);
    font-weight: 600;
  }

  .pairs {
    display: grid;
    grid-template-columns: repeat(2, minmax(0, 1fr));
    gap: 16px 12px;
  }
</style>
