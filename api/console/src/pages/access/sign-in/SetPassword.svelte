<!-- The page of a password link. Its secret is in the URL's fragment, so no server log has it. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { passwordProblem } from '../../../lib/password';
  import { safeText } from '../../../lib/text';
  import { route } from '../../../state/route.svelte';
  import { sessions } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import Field from '../../../components/Field.svelte';
  import NewPassword from '../../../components/NewPassword.svelte';
  import Form from './Form.svelte';
  import Sheet from './Sheet.svelte';
  import { Attempts } from './attempts.svelte';

  const texts = words.signIn.set;
  const sending = new Attempts();
  let link = $state(location.hash.slice(1));
  let password = $state('');
  let repeated = $state('');
  let code = $state('');
  let needsCode = $state(false);

  async function submit(): Promise<void> {
    const error = passwordProblem(password, repeated);
    if (error !== null) return sending.refuse(...error);
    if (needsCode && code.trim() === '') return sending.refuse('code', words.signIn.codeEmpty);
    const body = { link, password, ...(needsCode ? { code: code.replace(/\s/g, '') } : {}) };
    const done = await sending.run(() =>
      api.write<components['schemas']['PasswordChosen']>('POST', '/password', body),
    );
    if (done !== null) return enter(done.email);
    const refusal = sending.problem?.code;
    if (refusal === 'wrong_code') sending.refuse('code', words.access.wrongCode);
    if (refusal === 'link_void') link = '';
    if (refusal === 'second_factor_required') needsCode = true;
    if (refusal === 'link_void' || refusal === 'second_factor_required') sending.problem = null;
  }

  /** A code works once, so a user with a second factor signs in with the next. */
  async function enter(email: string): Promise<void> {
    await sending.run(() => (needsCode ? sessions.refresh() : sessions.signIn({ email, password })));
    toasts.show(email, texts.done(safeText(email)));
    route.replace('/');
  }
</script>

<svelte:window onhashchange={() => (link = location.hash.slice(1))} />

<Sheet title={texts.title}>
  {#if link === ''}
    <p role="alert">{texts.void} <a href="/">{words.signIn.title}</a></p>
  {:else}
    <Form {sending} submit={texts.submit} onsubmit={submit}>
      <NewPassword first {sending} bind:password bind:repeated />
      {#if needsCode}<Field
          name="code"
          autocomplete="one-time-code"
          label={words.signIn.code}
          hint={texts.codeHint}
          first
          {sending}
          bind:value={code}
        />{/if}
    </Form>
  {/if}
</Sheet>
