<!-- The second step. The host keeps nothing of the first, so all is sent again. -->
<script lang="ts">
  import { words } from '../../words';
  import { visible } from '../../lib/text';
  import { sessions } from '../../state/session.svelte';
  import Field from '../../components/Field.svelte';
  import Form from './Form.svelte';
  import { Attempts } from './attempts.svelte';

  const { email, password, onback }: { email: string; password: string; onback: () => void } = $props();

  const say = words.signIn;
  const sending = new Attempts();
  let code = $state('');
  let recovers = $state(false);

  async function submit(): Promise<void> {
    if (code.trim() === '') return sending.refuse('code', say.codeEmpty);
    await sending.run(() => sessions.signIn({ email, password, code: code.replace(/\s/g, '') }));
    if (sending.problem?.status !== 401 && sending.problem?.code !== 'wrong_code') return;
    code = '';
    sending.refuse('code', recovers ? say.wrongRecovery : `${words.access.wrongCode} ${say.locks}`);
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

<Form {sending} submit={say.submit} onsubmit={submit}>
  <p>{say.codeFor} <strong>{visible(email)}</strong></p>
  {#if recovers}
    <Field
      name="code"
      autocapitalize="off"
      label={say.recovery}
      hint={say.recoveryHint}
      first
      {sending}
      bind:value={code}
    />
  {:else}
    <Field
      name="code"
      inputmode="numeric"
      autocomplete="one-time-code"
      label={say.code}
      hint={say.codeHint}
      first
      {sending}
      oninput={sendWhenComplete}
      bind:value={code}
    />
  {/if}
</Form>
<div>
  <button type="button" class="button small" onclick={toggle}>
    {recovers ? say.useApp : say.useRecovery}
  </button>
  <button type="button" class="button small" onclick={onback}>{say.back}</button>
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
