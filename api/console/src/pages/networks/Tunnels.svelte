<!-- The tunnels between the hosts, and whether each is encrypted. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import HostText from '../../components/HostText.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import Select from '../../components/Select.svelte';
  import type { Tunnels } from '../compute/dto';
  import { announceDone, mayAct } from '../compute/writes';

  const texts = words.storage;
  const tunnels = new Polled<Tunnels>(() => '/tunnels');
  $effect(() => tunnels.follow());
  const sending = new Sending();
  let editing = $state(false);
  let encrypt = $state('public');
  let rotate = $state(false);

  function edit(): void {
    encrypt = tunnels.value?.encrypt ?? 'public';
    rotate = false;
    editing = true;
  }

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('PATCH', '/tunnels', { encrypt, rotate }))) === null) return;
    announceDone(texts.changeEncryption, texts.encryptionSaved);
    editing = false;
  }
</script>

<Section title={texts.tunnels} about={tunnels.value === null ? '' : texts.encrypts[tunnels.value.encrypt]}>
  {#snippet actions()}
    {#if mayAct('storage.edit') && tunnels.value !== null}
      <ActionButton kind="small" onclick={edit}>{texts.changeEncryption}</ActionButton>
    {/if}
  {/snippet}
  <Loading resource={tunnels} />
  {#if tunnels.value?.tunnels.length === 0}
    <p class="dim">{texts.noTunnels}</p>
  {:else if tunnels.value !== null}
    <table class="rows" aria-label={texts.tunnels}>
      <thead><tr><th>{texts.between}</th><th>{texts.encryption}</th></tr></thead>
      <tbody>
        {#each tunnels.value.tunnels as { hosts, state: seen, detail } (hosts.map(({ id }) => id).join())}
          <tr>
            <th scope="row" class="first">{hosts.map(({ name }) => name).join(', ')}</th>
            <td class="wide" data-label={texts.encryption}>
              <span class:warn={seen === 'exposed' || seen === 'down'}>{texts.tunnelStates[seen]}</span>
              {#if detail !== null}<div class="dim small"><HostText text={detail} /></div>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</Section>

{#if editing}
  <DialogForm
    title={texts.changeEncryption}
    submit={words.compute.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={send}
    onclose={() => (editing = false)}
  >
    <Select label={texts.encryption} bind:value={encrypt}>
      {#each Object.entries(texts.encrypts) as [value, name] (value)}<option {value}>{name}</option>{/each}
    </Select>
    <Checkbox label={texts.rotateKeys} bind:checked={rotate} />
  </DialogForm>
{/if}

<style>
  .warn {
    color: var(--warn-text);
  }
</style>
