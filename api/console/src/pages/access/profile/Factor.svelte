<!-- The user's second factor: its state, and turning it on or off. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { User } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { attempt } from '../../../state/attempt';
  import { Sending } from '../../../state/sending.svelte';
  import { sessions } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Section from '../../../components/Section.svelte';
  import ShownOnce from '../../../components/ShownOnce.svelte';
  import QrCode from './QrCode.svelte';

  type Offer = components['schemas']['TotpOffer'];
  type Codes = components['schemas']['RecoveryCodes'];
  type Step =
    { kind: 'scanning'; offer: Offer } | { kind: 'saving'; codes: string[] } | { kind: 'removing' } | null;

  const { user, codesLeft }: { user: User; codesLeft: number } = $props();

  const texts = words.profile;
  const WRONG = { password: words.access.wrongPassword, code: words.access.wrongCode };
  const sending = new Sending();
  let step = $state.raw<Step>(null);
  let password = $state('');
  let code = $state('');

  const isOff = $derived(user.second_factor === 'off');

  function go(next: Step): void {
    step = next;
    password = '';
    code = '';
    sending.problem = null;
  }

  async function begin(): Promise<void> {
    const offer = await attempt(user.id, () => api.write<Offer>('POST', '/me/totp'));
    if (offer !== null) go({ kind: 'scanning', offer });
  }

  async function turnOn(secret: string): Promise<void> {
    const done = await sending.run(
      () => api.write<Codes>('PUT', '/me/totp', { password, secret, code: code.replace(/\s/g, '') }),
      WRONG,
    );
    if (done === null) return;
    go({ kind: 'saving', codes: done.recovery_codes });
    await sessions.refresh();
  }

  async function turnOff(): Promise<void> {
    if ((await sending.run(() => api.write('POST', '/me/totp/remove', { password }), WRONG)) === null) return;
    go(null);
    await sessions.refresh();
  }
</script>

{#snippet current()}
  <Field
    name="password"
    type="password"
    autocomplete="current-password"
    label={texts.current}
    {sending}
    bind:value={password}
  />
{/snippet}

<Section title={words.access.secondFactor}>
  <p class="dim state">{texts.factor[user.second_factor]} {isOff ? '' : texts.codesLeft(codesLeft)}</p>
  {#if isOff}<ActionButton kind="main" onclick={begin}>{texts.setUp}</ActionButton>{:else}<ActionButton
      onclick={() => go({ kind: 'removing' })}
    >
      {texts.turnOffTitle}
    </ActionButton>{/if}
</Section>

{#if step?.kind === 'scanning'}
  {@const { secret, uri } = step.offer}
  <DialogForm
    title={texts.setUp}
    submit={texts.turnOn}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={() => turnOn(secret)}
    onclose={() => go(null)}
  >
    <p>{texts.scan(safeText(user.email))}</p>
    <QrCode text={uri} label={texts.qr} />
    <p class="key">
      <span class="dim small">{texts.key}</span><code>{secret.replace(/.{4}(?=.)/g, '$& ')}</code>
    </p>
    {@render current()}
    <Field
      name="code"
      inputmode="numeric"
      autocomplete="one-time-code"
      label={texts.code}
      {sending}
      bind:value={code}
    />
  </DialogForm>
{:else if step?.kind === 'saving'}
  <ShownOnce title={texts.codes} secret={step.codes.join('\n')} onclose={() => go(null)}>
    <p>{texts.codesHelp}</p>
  </ShownOnce>
{:else if step?.kind === 'removing'}
  <DialogForm
    title={texts.turnOffTitle}
    submit={texts.turnOff}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={turnOff}
    onclose={() => go(null)}
  >
    <p>{texts.turnOffHelp}</p>
    {@render current()}
  </DialogForm>
{/if}

<style>
  p {
    overflow-wrap: anywhere;
  }

  .state {
    margin-bottom: 10px;
  }

  .key {
    display: grid;
    text-align: center;
  }
</style>
