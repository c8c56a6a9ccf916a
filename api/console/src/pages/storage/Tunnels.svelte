<!-- The tunnels between the hosts, and whether each is encrypted. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import Act from '../../components/Act.svelte';
  import Check from '../../components/Check.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import HostText from '../../components/HostText.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import Select from '../../components/Select.svelte';
  import type { Tunnels } from '../compute/dto';
  import { done, mayAct } from '../compute/writes';

  const say = words.storage;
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
    done(say.changeEncryption, say.encryptionSaved);
    editing = false;
  }
</script>

<Section title={say.tunnels} about={tunnels.value === null ? '' : say.encrypts[tunnels.value.encrypt]}>
  {#snippet actions()}
    {#if mayAct('storage.edit') && tunnels.value !== null}
      <Act kind="small" onclick={edit}>{say.changeEncryption}</Act>
    {/if}
  {/snippet}
  <Loading of={tunnels} />
  {#if tunnels.value?.tunnels.length === 0}
    <p class="dim">{say.noTunnels}</p>
  {:else if tunnels.value !== null}
    <table class="rows" aria-label={say.tunnels}>
      <thead><tr><th>{say.between}</th><th>{say.encryption}</th></tr></thead>
      <tbody>
        {#each tunnels.value.tunnels as { hosts, state: seen, detail } (hosts.map(({ id }) => id).join())}
          <tr>
            <th scope="row" class="first">{hosts.map(({ name }) => name).join(', ')}</th>
            <td class="wide" data-label={say.encryption}>
              <span class:warn={seen === 'exposed' || seen === 'down'}>{say.tunnelStates[seen]}</span>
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
    title={say.changeEncryption}
    submit={words.compute.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={send}
    onclose={() => (editing = false)}
  >
    <Select label={say.encryption} bind:value={encrypt}>
      {#each Object.entries(say.encrypts) as [value, name] (value)}<option {value}>{name}</option>{/each}
    </Select>
    <Check label={say.rotateKeys} bind:checked={rotate} />
  </DialogForm>
{/if}

<style>
  .warn {
    color: var(--warn-text);
  }
</style>
