<!-- The SMTP server, and a test of it. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { MailServer } from '../../lib/dto';
  import { questions } from '../../state/questions.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import Form from './Form.svelte';
  import Group from './Group.svelte';
  import Outcome from './Outcome.svelte';
  import { Edits } from './edits.svelte';
  import KeyFile from './KeyFile.svelte';
  import {
    isOauth,
    keepsPassword,
    mistake,
    portFor,
    PORTS,
    serverFields,
    serverRequest,
    withSignIn,
    type Encryption,
  } from './mail';
  import { Test } from './test.svelte';

  const { server, reload }: { server: MailServer | null; reload: () => Promise<void> } = $props();

  const texts = words.notifications;
  const PATH = '/mail/server';
  const ENCRYPTIONS = Object.keys(PORTS) as Encryption[];
  const edits = new Edits(
    () => serverFields(server),
    () => reload(),
  );
  const test = new Test('/mail/test');
  let to = $state('');

  const fields = $derived(edits.fields);
  const isKept = $derived(keepsPassword(fields, server));

  function encrypt(encryption: Encryption): void {
    fields.encryption = encryption;
    fields.port = portFor(encryption, fields.port);
  }

  async function save(): Promise<void> {
    const error = mistake(fields, server);
    if (error !== null)
      return edits.refuse(error, texts.mistakesOf[fields.signIn]?.[error] ?? texts.mistakes[error]);
    test.trial = null;
    await edits.save(() => api.write('PUT', PATH, serverRequest(fields)));
  }

  async function remove(): Promise<void> {
    if (!(await questions.ask({ title: texts.remove, text: texts.removeHelp, yes: texts.remove }))) return;
    test.trial = null;
    await edits.save(() => api.write('DELETE', PATH));
  }
</script>

<Form name={texts.parts.server} needs="mail.edit" {edits} onsubmit={save}>
  <Group
    name={texts.account}
    about={texts.accountHelp[fields.signIn]}
    error={edits.about('user', 'password', 'tenant', 'client_id', 'token_url')}
  >
    <Select
      label={texts.signIn}
      bind:value={
        () => fields.signIn,
        (signIn) => {
          edits.fields = withSignIn(fields, signIn);
          edits.problem = null;
        }
      }
    >
      {#each Object.entries(texts.signIns) as [name, text] (name)}<option value={name}>{text}</option>{/each}
    </Select>
    {#if fields.signIn !== 'none'}<Field
        name="user"
        label={isOauth(fields.signIn) ? texts.mailbox : texts.user}
        autocapitalize="off"
        sending={edits}
        bind:value={fields.user}
      />{/if}
    {#if fields.signIn === 'password'}
      <Field
        name="password"
        type="password"
        autocomplete="new-password"
        label={texts.password}
        hint={isKept ? texts.passwordStored : ''}
        sending={edits}
        bind:value={fields.password}
      />
    {:else if fields.signIn === 'microsoft'}
      <Field
        name="tenant"
        label={texts.tenant}
        placeholder="example.onmicrosoft.com"
        autocapitalize="off"
        sending={edits}
        bind:value={fields.tenant}
      />
      <Field
        name="client_id"
        label={texts.clientId}
        autocapitalize="off"
        sending={edits}
        bind:value={fields.client_id}
      />
      <Field
        name="password"
        type="password"
        autocomplete="new-password"
        label={texts.clientSecret}
        hint={isKept ? texts.secretStored : texts.clientSecretHint}
        sending={edits}
        bind:value={fields.password}
      />
    {:else if fields.signIn === 'google'}
      <KeyFile {isKept} sending={edits} bind:text={fields.password} />
    {/if}
    {#if isOauth(fields.signIn)}<Field
        name="token_url"
        inputmode="url"
        label={texts.tokenUrl}
        hint={texts.tokenUrlHint}
        autocapitalize="off"
        sending={edits}
        bind:value={fields.token_url}
      />{/if}
  </Group>
  <Group
    name={texts.server}
    about={texts.serverHelp}
    error={edits.about('encryption', 'host', 'port', 'ehlo_name')}
  >
    <Select label={texts.encryption} bind:value={() => fields.encryption, encrypt}>
      {#each ENCRYPTIONS as name (name)}<option value={name}>{texts.encryptions[name]}</option>{/each}
    </Select>
    {#if fields.encryption === 'none'}<p class="warn">{texts.plain}</p>{/if}
    <div class="beside">
      <Field
        name="host"
        label={texts.host}
        placeholder="mail.example.net"
        autocapitalize="off"
        sending={edits}
        bind:value={fields.host}
      />
      <div class="short">
        <Field name="port" label={texts.port} inputmode="numeric" sending={edits} bind:value={fields.port} />
      </div>
    </div>
    <Field
      name="ehlo_name"
      label={texts.ehloName}
      hint={texts.ehloNameHint}
      autocapitalize="off"
      sending={edits}
      bind:value={fields.ehlo_name}
    />
  </Group>
  <Group name={texts.sender} about={texts.senderHelp} error={edits.about('from')}>
    <Field
      name="from"
      inputmode="email"
      label={texts.from}
      placeholder="palisade@example.net"
      autocapitalize="off"
      sending={edits}
      bind:value={fields.from}
    />
  </Group>
  {#snippet actions()}{#if server !== null}<ActionButton onclick={remove}>
        {texts.remove}
      </ActionButton>{/if}{/snippet}
</Form>

{#if may('settings.edit')}
  {@const refused = server === null || edits.isChanged ? texts.saveFirst : null}
  {@const send = () => test.send({ to: to.trim() || null })}
  <Group name={texts.test} about={texts.testHelp}>
    <div class="beside">
      <Field
        name="to"
        inputmode="email"
        label={texts.sendTo}
        placeholder={sessions.me?.user?.email}
        autocapitalize="off"
        sending={test}
        bind:value={to}
        onkeydown={({ key }) => key === 'Enter' && refused === null && send()}
      />
      <ActionButton {refused} onclick={send}>{texts.sendTest}</ActionButton>
    </div>
    {#if refused !== null}<p class="dim small">{refused}</p>{/if}
  </Group>
  <Outcome {test} accepted={texts.mailAccepted} />
{/if}

<style>
  .warn {
    color: var(--warn-text);
  }
</style>
