<!-- The authority from which certificates come. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Field from '../../../components/Field.svelte';
  import LinesField from '../../../components/LinesField.svelte';
  import Section from '../../../components/Section.svelte';
  import Remark from '../../compute/Remark.svelte';
  import { announceDone, mayAct } from '../../compute/writes';
  import type { Acme } from './dto';

  const { acme }: { acme: Acme } = $props();

  const LETS_ENCRYPT = 'https://acme-v02.api.letsencrypt.org/directory';
  const texts = words.certificates;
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
    announceDone(texts.authority, texts.saved);
  }
</script>

<Section title={texts.authority}>
  {#snippet actions()}
    {#if mayAct('settings.edit')}<ActionButton kind="small" onclick={edit}>
        {texts.chooseAuthority}
      </ActionButton>{/if}
  {/snippet}
  {#if acme.directory === null}<p>{texts.noAuthority}</p>{:else}<Facts
      facts={[
        [texts.directory, acme.directory],
        [texts.email, acme.email],
        [texts.hook, acme.dns_hook],
      ]}
    />{/if}
</Section>

{#if form !== null}
  <DialogForm
    title={texts.authority}
    submit={texts.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={() => sending.run(save)}
    onclose={() => (form = null)}
  >
    <Field name="directory" inputmode="url" label={texts.directory} {sending} bind:value={form.directory} />
    <Field name="email" inputmode="email" label={texts.email} {sending} bind:value={form.email} />
    <Field
      name="dns_hook"
      autocapitalize="off"
      label={texts.hook}
      hint={texts.hookHint}
      {sending}
      bind:value={form.dns_hook}
    />
    <Field
      name="eab_key_id"
      autocapitalize="off"
      label={texts.eabId}
      hint={texts.eabHint}
      {sending}
      bind:value={form.eab_key_id}
    />
    <Field
      name="eab_hmac_key"
      type="password"
      autocomplete="off"
      label={texts.eabKey}
      {sending}
      bind:value={form.eab_hmac_key}
    />
    <LinesField
      name="directory_ca"
      label={texts.root}
      hint={texts.rootHint}
      {sending}
      bind:value={form.directory_ca}
    />
    <Remark>{texts.terms}</Remark>
  </DialogForm>
{/if}
