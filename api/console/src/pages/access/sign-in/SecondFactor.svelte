<!--
  The second step of signing in. The host keeps nothing of the first, so all credentials are sent
  again.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import { sessions } from '../../../state/session.svelte';
  import Field from '../../../components/Field.svelte';
  import Form from './Form.svelte';
  import { Attempts } from './attempts.svelte';

  const { email, password, onback }: { email: string; password: string; onback: () => void } = $props();

  const texts = words.signIn;
  const sending = new Attempts();
  let code = $state('');
  let recovers = $state(false);

  async function submit(): Promise<void> {
    if (code.trim() === '') return sending.refuse('code', texts.codeEmpty);
    await sending.run(() => sessions.signIn({ email, password, code: code.replace(/\s/g, '') }));
    if (sending.problem?.status !== 401 && sending.problem?.code !== 'wrong_code') return;
    code = '';
    sending.refuse('code', recovers ? texts.wrongRecovery : `${words.access.wrongCode} ${texts.locks}`);
  }

  function sendWhenComplete({ currentTarget }: { currentTarget: HTMLInputElement }): void {
    code = currentTarget.value;
    if (/^\d{3} ?\d{3}$/.test(code)) currentTarget.form?.requestSubmit();
  }

  function toggle(): void {
    recovers = !recovers;
    code = '';
    sending.problem = null;
  }
</script>

<Form {sending} submit={texts.submit} onsubmit={submit}>
  <p>{texts.codeFor} <strong>{safeText(email)}</strong></p>
  {#if recovers}
    <Field
      name="code"
      autocapitalize="off"
      label={texts.recovery}
      hint={texts.recoveryHint}
      first
      {sending}
      bind:value={code}
    />
  {:else}
    <Field
      name="code"
      inputmode="numeric"
      autocomplete="one-time-code"
      label={texts.code}
      hint={texts.codeHint}
      first
      {sending}
      oninput={sendWhenComplete}
      bind:value={code}
    />
  {/if}
</Form>
<div>
  <button type="button" class="button small" onclick={toggle}>
    {recovers ? texts.useApp : texts.useRecovery}
  </button>
  <button type="button" class="button small" onclick={onback}>{texts.back}</button>
</div>

<style>
  div {
    display: flex;
    flex-wrap: wrap;
    justify-content: space-between;
    gap: 8px;
    margin-top: 16px;
  }
</style>
