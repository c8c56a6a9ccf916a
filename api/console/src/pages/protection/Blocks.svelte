<!-- The blocked offices of a partition, or its blocked attackers, each with its reason. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Page } from '../../lib/dto';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { mayInOwn } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Address from '../../components/Address.svelte';
  import Country from '../../components/Country.svelte';
  import Loading from '../../components/Loading.svelte';
  import More from '../../components/More.svelte';
  import Section from '../../components/Section.svelte';
  import type { CustomerBlock } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
  import Turn, { pageIn } from '../compute/Turn.svelte';
  import { causeOf } from './reason';
  import { unblock, unblockAttacker } from './unblock';

  const { customer, of }: { customer: string; of: 'offices' | 'attackers' } = $props();

  const PER = 10;
  const texts = words.ownProtection;
  const listTexts = $derived(texts[of]);
  const blocks = new Polled<Page<CustomerBlock>>(
    () => `/partitions/${customer}/blocks?offices=${of === 'offices'}&per=${PER}&page=${pageIn(of)}`,
  );
  $effect(() => blocks.follow());
</script>

<Section title={listTexts.title} about={blocks.value?.total ? String(blocks.value.total) : ''}>
  <Loading of={blocks} />
  {#if blocks.value?.total === 0}
    <Nothing text={listTexts.none} />
  {:else if blocks.value !== null}
    <p class="dim">{listTexts.about}</p>
    <table class="rows" aria-label={listTexts.title}>
      <thead>
        <tr>
          <th>{texts.address}</th><th>{texts.reason}</th><th>{words.compute.state}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each blocks.value.items as { address, port, system, country, cause, outcome, until, can_unblock } (`${address} ${port} ${system}`)}
          <tr>
            <th scope="row" class="first">
              <Address {address} strong />
              {#if country !== null}<Country code={country} />{/if}
            </th>
            <td class="wide">{causeOf(cause, of)}</td>
            <td class="first">
              {texts.states[outcome] ?? texts.blocked(port, until && shortTime(until, clock.now))}
              {#if system !== undefined}<div class="dim small">
                  {words.blocks.atSystem(system, port === null)}
                </div>{/if}
            </td>
            <td class="act">
              {#if can_unblock && mayInOwn('sip.block')}
                {#if of === 'offices'}
                  <Act
                    kind="main"
                    label={words.blocks.unblockNamed(address)}
                    onclick={() => unblock(customer, address)}
                  >
                    {words.blocks.unblock}
                  </Act>
                {:else}
                  <More label={words.compute.menu(address)}>
                    <Act kind="item" onclick={() => unblockAttacker(customer, address)}>{texts.anyway}</Act>
                  </More>
                {/if}
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Turn name={of} total={blocks.value.total} per={PER} />
  {/if}
</Section>

<style>
  p {
    margin-bottom: 8px;
  }
</style>
