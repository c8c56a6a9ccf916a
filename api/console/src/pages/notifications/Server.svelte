<!-- The SMTP server, and a test of it. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { MailServer } from '../../lib/dto';
  import { questions } from '../../state/questions.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import Form from './Form.svelte';
  import Group from './Group.svelte';
  import Outcome from './Outcome.svelte';
  import { Edits } from './edits.svelte';
  import { mistake, portFor, PORTS, serverFields, type Encryption } from './mail';
  import { Test } from './test.svelte';

  const { server, reload }: { server: MailServer | null; reload: () => Promise<void> } = $props();

  const say = words.notifications;
  const PATH = '/mail/server';
  const ENCRYPTIONS = Object.keys(PORTS) as Encryption[];
  const edits = new Edits(() => serverFields(server), () => reload());
  const test = new Test('/mail/test');
  let to = $state('');

  const fields = $derived(edits.fields);

  function encrypt(encryption: Encryption): void {
    fields.encryption = encryption;
    fields.port = portFor(encryption, fields.port);
  }

  async function save(): Promise<void> {
    const wrong = mistake(fields, server);
    if (wrong !== null) return edits.refuse(wrong, say.mistakes[wrong]);
    test.trial = null;
    await edits.save(() => api.write('PUT', PATH, { ...fields, port: Number(fields.port), password: fields.password || null }));
  }

  async function remove(): Promise<void> {
    if (!(await questions.ask({ title: say.remove, text: say.removeMore, yes: say.remove }))) return;
    test.trial = null;
    await edits.save(() => api.write('DELETE', PATH));
  }
</script>

<Form name={say.parts.server} needs="mail.edit" {edits} onsubmit={save}>
  <Group name={say.server} about={say.serverMore} wrong={edits.about('encryption', 'host', 'port')}>
    <Select label={say.encryption} bind:value={() => fields.encryption, encrypt}>
      {#each ENCRYPTIONS as name (name)}<option value={name}>{say.encryptions[name]}</option>{/each}
    </Select>
    {#if fields.encryption === 'none'}<p class="warn">{say.plain}</p>{/if}
    <div class="beside">
      <Field name="host" label={say.host} placeholder="mail.example.net" autocapitalize="off" sending={edits} bind:value={fields.host} />
      <div class="short"><Field name="port" label={say.port} inputmode="numeric" sending={edits} bind:value={fields.port} /></div>
    </div>
  </Group>
  <Group name={say.account} about={say.accountMore} wrong={edits.about('user', 'password')}>
    <Field name="user" label={say.user} autocapitalize="off" sending={edits} bind:value={fields.user} />
    <Field name="password" type="password" autocomplete="new-password" label={say.password} hint={server?.has_password ? say.passwordStored : ''} sending={edits} bind:value={fields.password} />
  </Group>
  <Group name={say.sender} about={say.senderMore} wrong={edits.about('from')}>
    <Field name="from" inputmode="email" label={say.from} placeholder="palisade@example.net" autocapitalize="off" sending={edits} bind:value={fields.from} />
  </Group>
  {#snippet actions()}{#if server !== null}<Act onclick={remove}>{say.remove}</Act>{/if}{/snippet}
</Form>

{#if may('settings.edit')}
  {@const refused = server === null || edits.isChanged ? say.saveFirst : null}
  {@const send = () => test.send({ to: to.trim() || null })}
  <Group name={say.test} about={say.testMore}>
    <div class="beside">
      <Field name="to" inputmode="email" label={say.sendTo} placeholder={sessions.me?.user?.email} autocapitalize="off" sending={test} bind:value={to} onkeydown={({ key }) => key === 'Enter' && refused === null && send()} />
      <Act {refused} onclick={send}>{say.sendTest}</Act>
    </div>
    {#if refused !== null}<p class="dim small">{refused}</p>{/if}
  </Group>
  <Outcome {test} accepted={say.mailAccepted} />
{/if}

<style>
  .warn {
    color: var(--warn-text);
  }
</style>
