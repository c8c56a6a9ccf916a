<!-- The NICs of a server, each with its addresses, its forwards and its inbound ports. -->
<script lang="ts">
  import { words } from '../../words';
  import ActionButton from '../../components/ActionButton.svelte';
  import Facts from '../../components/Facts.svelte';
  import Section from '../../components/Section.svelte';
  import type { Nic, Server, ServerAddress } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import { ownNetworks } from '../compute/own-networks';
  import Remark from '../compute/Remark.svelte';
  import { mayAct } from '../compute/writes';
  import { Lazy } from '../protection/dashboard/lazy.svelte';
  import Forwards from '../networks/routing/Forwards.svelte';
  import { forms, removeAddress } from './open-form.svelte';
  import { addressesOf, MAX_ADDRESSES } from './nics';
  import { isHeld } from './servers';

  const { server }: { server: Server } = $props();

  const texts = words.servers;
  const computeTexts = words.compute;
  const networks = ownNetworks();
  $effect(() => networks.follow());
  const inbound = new Lazy(() => import('../networks/routing/Inbound.svelte'));
  $effect(() => void inbound.load());

  const count = $derived(addressesOf(server).length);
  const refused = $derived(isHeld(server) ? texts.busy : null);
  const ask = (old: ServerAddress | null) => () => (forms.open = { form: 'address', server, old });
</script>

{#snippet addresses(nic: Nic)}
  <table class="rows" aria-label={texts.addressesOn(nic.name)}>
    <thead>
      <tr>
        <th>{computeTexts.address}</th><th>{computeTexts.network}</th><th>
          <span class="unseen">{words.blocks.actions}</span>
        </th>
      </tr>
    </thead>
    <tbody>
      {#each nic.addresses as entry (entry.address)}
        <tr>
          <th scope="row" class="wide">
            <span class="mono">{entry.address}</span>
            {#if count > 1 && entry.address === server.address}<span class="dim small">
                {texts.primary}
              </span>{/if}
          </th>
          <td class="network" data-label={computeTexts.network}>{entry.network}</td>
          <td class="act">
            {#if mayAct('vps.edit')}
              <ActionButton
                kind="small"
                label={texts.changeAddress(entry.address)}
                {refused}
                onclick={ask(entry)}
              >
                {texts.change}
              </ActionButton>
              <ActionButton
                kind="small"
                label={texts.removeAddress(entry.address)}
                {refused}
                onclick={() => removeAddress(server, entry.address)}
              >
                {computeTexts.remove}
              </ActionButton>
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/snippet}

<div class="cards">
  {#each server.nics as nic, index (nic.name)}
    <!-- The host reads back and changes the MAC address of the first NIC only. -->
    {@const running = index === 0 ? server.running_mac : null}
    <Section title={texts.nic(nic.name)}>
      {#snippet actions()}
        {#if index === 0 && mayAct('vps.edit') && networks.owns(server.network)}<ActionButton
            kind="small"
            onclick={() => (forms.open = { form: 'mac', server })}
          >
            {texts.changeMac}
          </ActionButton>{/if}
      {/snippet}
      <div class="facts">
        <Facts
          facts={[
            [texts.mac, nic.mac],
            [texts.runningMac, running],
            [texts.bridge, nic.bridge],
          ]}
        />
      </div>
      {#if running !== null && running !== nic.mac}<Remark>{texts.macDiffers(running)}</Remark>{/if}
      {@render addresses(nic)}
    </Section>
  {:else}
    <EmptyState text={texts.noNic} />
  {/each}
  {#if mayAct('vps.edit')}<p>
      <ActionButton
        refused={refused ?? (count >= MAX_ADDRESSES ? texts.addressesFull(MAX_ADDRESSES) : null)}
        onclick={ask(null)}
      >
        {texts.addAddress}
      </ActionButton>
    </p>{/if}
  {#if count > 0}<p class="dim">{texts.macKept}</p>{/if}
  <Forwards {server} {refused} />
  {#if inbound.Component !== null}<inbound.Component {server} />{/if}
</div>

<style>
  .cards {
    max-width: 860px;
  }

  .facts {
    margin-block: -12px 8px;
  }

  p {
    margin-top: 16px;
  }

  /* On a phone, the buttons share its line. */
  .network {
    flex: 1;
  }

  /* The columns of all NICs line up. */
  thead th:first-child {
    width: 45%;
  }

  thead th:last-child {
    width: 25%;
  }
</style>
