<!-- The authority from which certificates come. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import Act from '../../components/Act.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Facts from '../../components/Facts.svelte';
  import Field from '../../components/Field.svelte';
  import Lines from '../../components/Lines.svelte';
  import Section from '../../components/Section.svelte';
  import Remark from '../compute/Remark.svelte';
  import { done, mayAct } from '../compute/writes';
  import type { Acme } from './dto';

  const { acme }: { acme: Acme } = $props();

  const LETS_ENCRYPT = 'https://acme-v02.api.letsencrypt.org/directory';
  const say = words.certificates;
  const sending = new Sending();
  let form = $state<Record<keyof Acme | 'eab_key_id' | 'eab_hmac_key', string> | null>(null);

  function edit(): void {
    sending.problem = null;
    form = {
      directory: acme.directory ?? LETS_ENCRYPT,
      email: acme.email ?? '',
      dns_hook: acme.dns_hook ?? '',
      directory_ca: acme.directory_ca ?? '',
      eab_key_id: '',
      eab_hmac_key: '',
    };
  }

  async function save(): Promise<void> {
    await api.write('PUT', '/acme', form);
    form = null;
    done(say.authority, say.saved);
  }
</script>

<Section title={say.authority}>
  {#snippet actions()}
    {#if mayAct('settings.edit')}<Act kind="small" onclick={edit}>{say.chooseAuthority}</Act>{/if}
  {/snippet}
  {#if acme.directory === null}<p>{say.noAuthority}</p>{:else}<Facts
      facts={[
        [say.directory, acme.directory],
        [say.email, acme.email],
        [say.hook, acme.dns_hook],
      ]}
    />{/if}
</Section>

{#if form !== null}
  <DialogForm
    title={say.authority}
    submit={say.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={() => sending.run(save)}
    onclose={() => (form = null)}
  >
    <Field name="directory" inputmode="url" label={say.directory} {sending} bind:value={form.directory} />
    <Field name="email" inputmode="email" label={say.email} {sending} bind:value={form.email} />
    <Field
      name="dns_hook"
      autocapitalize="off"
      label={say.hook}
      hint={say.hookHint}
      {sending}
      bind:value={form.dns_hook}
    />
    <Field
      name="eab_key_id"
      autocapitalize="off"
      label={say.eabId}
      hint={say.eabHint}
      {sending}
      bind:value={form.eab_key_id}
    />
    <Field
      name="eab_hmac_key"
      type="password"
      autocomplete="off"
      label={say.eabKey}
      {sending}
      bind:value={form.eab_hmac_key}
    />
    <Lines
      name="directory_ca"
      label={say.root}
      hint={say.rootHint}
      {sending}
      bind:value={form.directory_ca}
    />
    <Remark>{say.terms}</Remark>
  </DialogForm>
{/if}
