<!-- Adds a custom role, or changes one. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Privilege, UserRole } from '../../../lib/dto';
  import { Sending } from '../../../state/sending.svelte';
  import { may, sessions } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import CheckboxGroup from '../../../components/CheckboxGroup.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';

  const {
    before,
    onchange,
    onclose,
  }: { before: UserRole | null; onchange: () => void; onclose: () => void } = $props();

  const texts = words.roles;
  const accessTexts = words.access;
  const sending = new Sending();
  const customers = sessions.me?.partitions ?? [];
  const rights = $state(
    untrack(() => ({
      privileges: before?.privileges ?? [],
      needs_second_factor: before?.needs_second_factor ?? false,
    })),
  );
  /** A user grants only privileges of their own. */
  const offered = (Object.keys(accessTexts.privileges) as Privilege[]).filter(
    (privilege) => may(privilege) || rights.privileges.includes(privilege),
  );
  let wanted = $state('');
  let customer = $state(customers.includes('system') ? 'system' : customers[0]);

  async function submit(): Promise<void> {
    const name = before?.name ?? wanted.trim();
    const done = await sending.run(() =>
      before === null
        ? api.write('POST', '/roles', { name, partition: customer, ...rights })
        : api.write('PUT', `/roles/${name}`, rights),
    );
    if (done === null) return;
    toasts.show(name, accessTexts.saved(name));
    onchange();
    onclose();
  }
</script>

<DialogForm
  title={before === null ? texts.add : accessTexts.editNamed(before.name)}
  submit={before === null ? accessTexts.add : accessTexts.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={submit}
  {onclose}
>
  {#if before === null}
    <Field
      name="name"
      autocapitalize="off"
      label={accessTexts.name}
      hint={accessTexts.nameHint('helpdesk')}
      {sending}
      bind:value={wanted}
    />
    {#if customers.length > 1}
      <Select label={accessTexts.customer} hint={texts.ownerHint} bind:value={customer}>
        {#each customers as value (value)}<option {value}>{value}</option>{/each}
      </Select>
    {/if}
  {/if}
  <CheckboxGroup
    legend={accessTexts.privilegesTitle}
    names={offered}
    texts={accessTexts.privileges}
    bind:chosen={rights.privileges}
  />
  <Checkbox label={texts.needsFactor} bind:checked={rights.needs_second_factor} />
</DialogForm>
