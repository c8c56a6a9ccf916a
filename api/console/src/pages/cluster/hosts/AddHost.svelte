<!-- Makes the command with which a new machine joins the cluster. -->
<script lang="ts">
  import { words } from '../../../words';
  import { isAddress } from '../../../lib/address';
  import * as api from '../../../lib/api';
  import { Problem } from '../../../lib/problem';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import Dialog from '../../../components/Dialog.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import { DEVICE, HOST_NAME, type NewHost } from './hosts';
  import JoinCommand from './JoinCommand.svelte';
  import { makeToken } from './token';

  const { onclose }: { onclose: () => void } = $props();

  const texts = words.hosts;
  const SECONDS = 900;
  const host = $state<NewHost>({ name: '', address: '', device: 'eth0' });
  let votes = $state(true);
  let busy = $state(false);
  let problem = $state.raw<{ field: 'name' | 'address' | 'device' | null; text: string } | null>(null);
  /** The token is null where the browser cannot make one. */
  let made = $state.raw<{ token: string | null; until: number } | null>(null);

  function validate(): typeof problem {
    if (!HOST_NAME.test(host.name)) return { field: 'name', text: texts.nameHint };
    if (hosts.cluster?.hosts.some(({ name }) => name === host.name))
      return { field: 'name', text: texts.nameTaken };
    if (!isAddress(host.address)) return { field: 'address', text: texts.addressWrong };
    return DEVICE.test(host.device) ? null : { field: 'device', text: texts.deviceHint };
  }

  async function make(event: SubmitEvent & { currentTarget: HTMLFormElement }): Promise<void> {
    event.preventDefault();
    if (busy) return;
    const form = event.currentTarget;
    problem = validate();
    if (problem !== null) return form.querySelector<HTMLInputElement>(`[name=${problem.field}]`)?.focus();
    busy = true;
    try {
      const token = await makeToken(hosts.cluster?.authorities[0] ?? '');
      if (token !== null) {
        const { id, verifier } = token;
        await api.write('POST', '/join-tokens', {
          id,
          verifier,
          role: votes ? 'voter-capable' : 'sensor-only',
          seconds: SECONDS,
        });
      }
      made = { token: token?.text ?? null, until: clock.now + SECONDS * 1000 };
    } catch (cause) {
      if (!(cause instanceof Problem)) throw cause;
      problem = { field: null, text: cause.message };
    } finally {
      busy = false;
    }
  }
</script>

{#snippet field(name: keyof NewHost, label: string, hint: string)}
  <div>
    <label for="new-{name}">{label}</label>
    <input
      id="new-{name}"
      {name}
      class="field mono"
      autocomplete="off"
      autocapitalize="off"
      spellcheck="false"
      maxlength="63"
      aria-describedby="new-{name}-hint"
      aria-invalid={problem?.field === name}
      bind:value={() => host[name], (text) => (host[name] = text.trim())}
      oninput={() => (problem = null)}
    />
    <p
      id="new-{name}-hint"
      class="small"
      class:dim={problem?.field !== name}
      class:bad={problem?.field === name}
    >
      {problem?.field === name ? problem.text : hint}
    </p>
  </div>
{/snippet}

<Dialog title={texts.add} {onclose}>
  {#if made === null}
    <form onsubmit={make} novalidate>
      <p>{texts.addText}</p>
      {@render field('name', texts.name, texts.nameHint)}
      {@render field('address', texts.newAddress, texts.newAddressHint)}
      {@render field('device', texts.device, texts.deviceHint)}
      <label class="check">
        <input type="checkbox" bind:checked={votes} /><span>
          {texts.vote}<span class="dim small">{texts.voteHint}</span>
        </span>
      </label>
      <p class="bad" role="alert"><ErrorMessage text={problem?.field === null ? problem.text : ''} /></p>
      <div class="buttons">
        <button type="button" class="button" onclick={onclose}>{texts.cancel}</button>
        <button type="submit" class="button main" aria-disabled={busy}>{texts.make}</button>
      </div>
    </form>
  {:else}
    <JoinCommand {host} token={made.token} until={made.until} {onclose} />
  {/if}
</Dialog>

<style>
  form {
    display: grid;
    gap: 14px;
  }

  label {
    display: block;
    margin-bottom: 4px;
    font-weight: 600;
  }

  .small {
    margin-top: 4px;
  }

  .check {
    display: flex;
    align-items: baseline;
    gap: 8px;
  }

  .check .small {
    display: block;
    font-weight: 400;
  }

  .bad {
    color: var(--bad);
    overflow-wrap: anywhere;
  }

  .bad:empty {
    display: none;
  }

  .buttons {
    display: flex;
    flex-wrap: wrap;
    justify-content: flex-end;
    gap: 8px;
  }
</style>
