<!-- The address filter of a server, and the packets that it has matched. -->
<script lang="ts">
  import { words } from '../../../words';
  import { getAll } from '../../../lib/all';
  import { Polled } from '../../../state/polled.svelte';
  import { isProvider } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Section from '../../../components/Section.svelte';
  import type { Network, Server } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { mayAct } from '../../compute/writes';
  import { remedyFor } from './filter';
  import FilterForm from './FilterForm.svelte';
  import { applyRemedy } from './remedies';

  const { server }: { server: Server } = $props();

  const texts = words.limits;
  const networks = new Polled<Network[]>(() => '/networks', { fetch: getAll });
  $effect(() => networks.follow());

  const rights = $derived({
    isProvider: isProvider(),
    editsServers: mayAct('vps.edit'),
    editsNetworks: mayAct('storage.edit'),
    networks: networks.value ?? [],
  });
  const hasAddresses = $derived(
    rights.isProvider || rights.networks.length > 0 || server.allowed_addresses.length > 0,
  );
  let editing = $state(false);
</script>

<Section title={texts.filter}>
  {#snippet actions()}
    {#if rights.editsServers && (hasAddresses || server.address_filter !== 'on')}<ActionButton
        kind="small"
        onclick={() => (editing = true)}
      >
        {texts.changeFilter}
      </ActionButton>{/if}
  {/snippet}
  <p>
    <strong>{texts.modes[server.address_filter]}.</strong>
    <span class="dim">{texts.modesHelp[server.address_filter]}</span>
  </p>
  {#if server.allowed_addresses.length > 0}<Facts
      facts={[[texts.allowed, server.allowed_addresses.join(', ')]]}
    />{/if}
</Section>

<Section title={texts.met}>
  {#if server.filtered.length === 0}
    <EmptyState text={texts.nothingMet} />
  {:else}
    <table class="rows" aria-label={texts.met}>
      <thead>
        <tr>
          <th>{texts.packets}</th><th>{texts.outcome}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each server.filtered as packets (`${packets.kind} ${packets.value}`)}
          {@const packetKind = texts.kinds[packets.kind](packets.value ?? '')}
          {@const remedy = remedyFor(packets, server, rights)}
          <tr>
            <th scope="row" class="wide">{packetKind}</th>
            <td class="nowrap outcome">{packets.dropped ? texts.dropped : texts.wouldDrop}</td>
            <td class="act">
              {#if remedy !== null}
                {@const { button } = texts.remedies[remedy.kind]}
                <ActionButton
                  kind="small"
                  label="{button}: {packetKind}"
                  onclick={() => applyRemedy(remedy, server)}
                >
                  {button}
                </ActionButton>
              {:else if packets.kind === 'peer_port'}<span class="dim small">{texts.never}</span>
              {:else if !rights.isProvider && rights.editsServers && networks.value !== null}<span
                  class="dim small"
                >
                  {texts.askProvider}
                </span>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</Section>

{#if editing}<FilterForm {server} {hasAddresses} onclose={() => (editing = false)} />{/if}

<style>
  /* On a phone, the button shares its line. */
  .outcome {
    flex: 1 0 auto;
  }
</style>
