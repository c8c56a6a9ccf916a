<!-- Changes the user's own password. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { passwordProblem } from '../../../lib/password';
  import { Sending } from '../../../state/sending.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import NewPassword from '../../../components/NewPassword.svelte';

  const { email, onclose }: { email: string; onclose: () => void } = $props();

  const texts = words.profile;
  const sending = new Sending();
  let current = $state('');
  let password = $state('');
  let repeated = $state('');

  async function submit(): Promise<void> {
    const error = passwordProblem(password, repeated);
    if (error !== null) return sending.refuse(...error);
    const done = await sending.run(() => api.write('PUT', '/me/password', { current, password }), {
      current: words.access.wrongPassword,
    });
    if (done === null) return;
    toasts.show(email, texts.changed);
    onclose();
  }
</script>

<DialogForm
  title={texts.change}
  submit={words.access.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={submit}
  {onclose}
>
  <!-- Tells a password manager which entry to change. -->
  <input hidden autocomplete="username" value={email} />
  <Field
    name="current"
    type="password"
    autocomplete="current-password"
    label={texts.current}
    {sending}
    bind:value={current}
  />
  <NewPassword {sending} bind:password bind:repeated />
</DialogForm>
