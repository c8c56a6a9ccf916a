<!-- The attacks on a server, and the rules in which it differs from the cluster. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Attack, Page, Rule } from '../../lib/dto';
  import { Resource } from '../../state/resource.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import QuerySelect from '../../components/QuerySelect.svelte';
  import Facts from '../../components/Facts.svelte';
  import LatestAttacks from '../../components/LatestAttacks.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import type { Server } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import { mayAct } from '../compute/writes';
  import { addressesOf } from './nics';
  import RulesForm from './RulesForm.svelte';

  const { server }: { server: Server } = $props();

  const texts = words.servers;
  const addresses = $derived(addressesOf(server));
  // The search of the attack log has no "or", so the page shows one address at a time.
  const address = $derived(
    addresses.find((candidate) => candidate === route.params.get('to')) ?? server.address,
  );
  const attacks = new Resource<Page<Attack>>(() => '/attacks', {
    params: () => ({ q: `to:${address}`, per: 10 }),
    changedBy: (event) => event.kind === 'attack' && event.data.victim === address,
  });
  $effect(() => {
    if (address !== null) return attacks.follow();
  });

  const ownRules = $derived(
    Object.entries(server.rules).map(([rule, mode]): [string, string] => [
      words.rules[rule as Rule],
      texts.modes[mode],
    ]),
  );
  let editing = $state(false);
</script>

{#if address === null}
  <EmptyState text={texts.noNic} />
{:else}
  {#if addresses.length > 1}<div>
      <QuerySelect
        name="to"
        label={texts.attacksOn}
        shown
        choices={addresses.map((value) => ({ value, text: value }))}
      />
    </div>{/if}
  <Loading resource={attacks} />
  {#if attacks.value !== null}
    <div><LatestAttacks attacks={attacks.value.items} /></div>
    <p>
      <a
        href={may('sip.read')
          ? `/attacks?q=${encodeURIComponent(`to:${address}`)}`
          : `/protection?partition=${server.partition}`}
      >
        {texts.allAttacks(attacks.value.total)}
      </a>
    </p>
  {/if}
{/if}

<Section title={texts.ownRules}>
  {#snippet actions()}
    {#if mayAct('vps.edit') && may('settings.edit')}<ActionButton
        kind="small"
        onclick={() => (editing = true)}
      >
        {texts.changeRules}
      </ActionButton>{/if}
  {/snippet}
  {#if ownRules.length === 0 && server.bad_registrations_per_minute === null}
    <EmptyState text={texts.noRules} help={texts.noRulesHelp} />
  {:else}
    <Facts facts={[[texts.badRegistrations, server.bad_registrations_per_minute?.toString()], ...ownRules]} />
  {/if}
</Section>

{#if editing}<RulesForm {server} onclose={() => (editing = false)} />{/if}

<style>
  div {
    margin-block: 20px 8px;
  }
</style>
