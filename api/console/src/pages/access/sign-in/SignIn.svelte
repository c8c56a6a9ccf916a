<!-- Signing in as a user, or with a one-time password. -->
<script lang="ts">
  import { words } from '../../../words';
  import { copyText } from '../../../lib/clipboard';
  import { sessions } from '../../../state/session.svelte';
  import Field from '../../../components/Field.svelte';
  import Form from './Form.svelte';
  import SecondFactor from './SecondFactor.svelte';
  import Sheet from './Sheet.svelte';
  import { Attempts } from './attempts.svelte';

  const texts = words.signIn;
  const sending = new Attempts();
  let email = $state('');
  let password = $state('');
  let oneTime = $state('');
  let needsCode = $state(false);
  let copied = $state(false);

  async function submit(): Promise<void> {
    // The one-time password wins: a password manager may have filled the other fields.
    if (oneTime.trim() !== '') return signInOnce('one-time', oneTime);
    if (password === '') return sending.refuse('password', texts.empty);
    if (email.trim() === '') return signInOnce('password', password);
    await sending.run(() => sessions.signIn({ email: email.trim(), password }));
    needsCode = sending.problem?.code === 'second_factor_required';
    if (needsCode) sending.problem = null;
    else clearIfWrong('password', texts.wrong);
  }

  async function signInOnce(field: string, text: string): Promise<void> {
    await sending.run(() => sessions.signIn({ password: text.trim() }));
    clearIfWrong(field, texts.wrongOneTime);
  }

  function clearIfWrong(field: string, text: string): void {
    if (sending.problem?.status !== 401) return;
    password = '';
    oneTime = '';
    sending.refuse(field, text);
  }

  function back(): void {
    needsCode = false;
    password = '';
  }
</script>

<Sheet title={needsCode ? words.access.secondFactor : texts.title}>
  {#if needsCode}
    <SecondFactor email={email.trim()} {password} onback={back} />
  {:else}
    <Form {sending} submit={texts.submit} onsubmit={submit}>
      {#if sessions.state.kind === 'out' && sessions.state.ended}<p class="ended" role="status">
          {texts.ended}
        </p>{/if}
      <Field
        name="email"
        inputmode="email"
        autocapitalize="off"
        autocomplete="username"
        label={words.access.email}
        first
        {sending}
        bind:value={email}
      />
      <Field
        name="password"
        type="password"
        autocomplete="current-password"
        label={words.access.password}
        {sending}
        bind:value={password}
      />
      <p class="or dim small">{texts.or}</p>
      <Field
        name="one-time"
        type="password"
        autocomplete="one-time-code"
        label={texts.oneTime}
        hint={texts.hint}
        {sending}
        bind:value={oneTime}
      />
      <p class="command">
        <code>{texts.command}</code>
        <button
          type="button"
          class="button small"
          onclick={async () => (copied = await copyText(texts.command))}
        >
          {copied ? words.copied : words.copy}
        </button>
      </p>
    </Form>
  {/if}
</Sheet>

<style>
  .ended {
    padding-inline-start: 10px;
    border-inline-start: 3px solid var(--warn);
  }

  .or,
  .command {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: 10px;
  }

  .or {
    margin-top: 8px;
  }

  .or::before,
  .or::after {
    content: '';
    flex: 1;
    border-top: 1px solid var(--line);
  }

  .command {
    margin-top: -8px;
  }
</style>
