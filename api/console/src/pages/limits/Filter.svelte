<!-- The address filter of a server, and the packets that it has met. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import { Polled } from '../../state/polled.svelte';
  import { isProvider } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Facts from '../../components/Facts.svelte';
  import Section from '../../components/Section.svelte';
  import type { Network, Vps } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
  import { mayAct } from '../compute/writes';
  import { remedyFor } from './filter';
  import FilterForm from './FilterForm.svelte';
  import { applyRemedy } from './remedies';

  const { vps }: { vps: Vps } = $props();

  const say = words.limits;
  const networks = new Polled<Network[]>(() => '/networks', { fetch: getAll });
  $effect(() => networks.follow());

  const rights = $derived({
    isProvider: isProvider(),
    editsServers: mayAct('vps.edit'),
    editsNetworks: mayAct('storage.edit'),
    networks: networks.value ?? [],
  });
  const hasAddresses = $derived(
    rights.isProvider || rights.networks.length > 0 || vps.allowed_addresses.length > 0,
  );
  let editing = $state(false);
</script>

<Section title={say.filter}>
  {#snippet actions()}
    {#if rights.editsServers && (hasAddresses || vps.address_filter !== 'on')}<Act
        kind="small"
        onclick={() => (editing = true)}
      >
        {say.changeFilter}
      </Act>{/if}
  {/snippet}
  <p>
    <strong>{say.modes[vps.address_filter]}.</strong>
    <span class="dim">{say.modesMore[vps.address_filter]}</span>
  </p>
  {#if vps.allowed_addresses.length > 0}<Facts
      facts={[[say.allowed, vps.allowed_addresses.join(', ')]]}
    />{/if}
</Section>

<Section title={say.met}>
  {#if vps.filtered.length === 0}
    <Nothing text={say.nothingMet} />
  {:else}
    <table class="rows" aria-label={say.met}>
      <thead>
        <tr>
          <th>{say.packets}</th><th>{say.outcome}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each vps.filtered as packets (`${packets.kind} ${packets.value}`)}
          {@const what = say.kinds[packets.kind](packets.value ?? '')}
          {@const remedy = remedyFor(packets, vps, rights)}
          <tr>
            <th scope="row" class="wide">{what}</th>
            <td class="nowrap outcome">{packets.dropped ? say.dropped : say.wouldDrop}</td>
            <td class="act">
              {#if remedy !== null}
                {@const { button } = say.remedies[remedy.is]}
                <Act kind="small" label="{button}: {what}" onclick={() => applyRemedy(remedy, vps)}>
                  {button}
                </Act>
              {:else if packets.kind === 'peer_port'}<span class="dim small">{say.never}</span>
              {:else if !rights.isProvider && rights.editsServers && networks.value !== null}<span
                  class="dim small"
                >
                  {say.askProvider}
                </span>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</Section>

{#if editing}<FilterForm {vps} {hasAddresses} onclose={() => (editing = false)} />{/if}

<style>
  /* On a phone, the button shares its line. */
  .outcome {
    flex: 1 0 auto;
  }
</style>
