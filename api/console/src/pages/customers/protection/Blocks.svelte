<!-- The blocked offices of a customer, or its blocked attackers, each with its reason. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Page } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { mayInOwn } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Address from '../../../components/Address.svelte';
  import Country from '../../../components/Country.svelte';
  import Loading from '../../../components/Loading.svelte';
  import MoreMenu from '../../../components/MoreMenu.svelte';
  import Section from '../../../components/Section.svelte';
  import type { CustomerBlock } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';
  import { causeOf } from './reason';
  import { unblock, unblockAttacker } from './unblock';

  const { customer, kind }: { customer: string; kind: 'offices' | 'attackers' } = $props();

  const PER = 10;
  const texts = words.ownProtection;
  const listTexts = $derived(texts[kind]);
  const blocks = new Polled<Page<CustomerBlock>>(
    () => `/partitions/${customer}/blocks?offices=${kind === 'offices'}&per=${PER}&page=${pageIn(kind)}`,
  );
  $effect(() => blocks.follow());
</script>

<Section title={listTexts.title} about={blocks.value?.total ? String(blocks.value.total) : ''}>
  <Loading resource={blocks} />
  {#if blocks.value?.total === 0}
    <EmptyState text={listTexts.none} />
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
            <td class="wide">{causeOf(cause, kind)}</td>
            <td class="first">
              {texts.states[outcome] ?? texts.blocked(port, until && shortTime(until, clock.now))}
              {#if system !== undefined}<div class="dim small">
                  {words.blocks.atSystem(system, port === null)}
                </div>{/if}
            </td>
            <td class="act">
              {#if can_unblock && mayInOwn('sip.block')}
                {#if kind === 'offices'}
                  <ActionButton
                    kind="main"
                    label={words.blocks.unblockNamed(address)}
                    onclick={() => unblock(customer, address)}
                  >
                    {words.blocks.unblock}
                  </ActionButton>
                {:else}
                  <MoreMenu label={words.compute.menu(address)}>
                    <ActionButton kind="item" onclick={() => unblockAttacker(customer, address)}>
                      {texts.anyway}
                    </ActionButton>
                  </MoreMenu>
                {/if}
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Pagination name={kind} total={blocks.value.total} per={PER} />
  {/if}
</Section>

<style>
  p {
    margin-bottom: 8px;
  }
</style>
