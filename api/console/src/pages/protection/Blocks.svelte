<!-- The blocks that concern a partition, each with its reason. -->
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
  import Section from '../../components/Section.svelte';
  import type { PartitionBlock } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
  import Turn, { pageIn } from '../compute/Turn.svelte';
  import { causeOf } from './reason';
  import { unblock } from './unblock';

  const { partition }: { partition: string } = $props();

  const PER = 10;
  const say = words.ownProtection;
  const blocks = new Polled<Page<PartitionBlock>>(
    () => `/partitions/${partition}/blocks?per=${PER}&page=${pageIn('blocks')}`,
  );
  $effect(() => blocks.follow());
</script>

<Section title={say.blocks} about={blocks.value?.total ? String(blocks.value.total) : ''}>
  <Loading of={blocks} />
  {#if blocks.value?.total === 0}
    <Nothing text={say.noBlocks} more={say.noBlocksMore} />
  {:else if blocks.value !== null}
    <table class="rows" aria-label={say.blocks}>
      <thead>
        <tr>
          <th>{say.address}</th><th>{say.reason}</th><th>{words.compute.state}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each blocks.value.items as { address, port, system, country, cause, has_phones, outcome, until, can_unblock } (`${address} ${port} ${system}`)}
          <tr>
            <th scope="row" class="first">
              <Address {address} strong />
              {#if country !== null}<Country code={country} />{/if}
              {#if has_phones}<div class="small warn">{say.hasPhones}</div>{/if}
            </th>
            <td class="wide">{causeOf(cause)}</td>
            <td class="wide">
              {say.states[outcome] ?? say.blocked(port, until && shortTime(until, clock.now))}
              {#if system !== undefined}<div class="dim small">
                  {words.blocks.atSystem(system, port === null)}
                </div>{/if}
            </td>
            <td class="act wide">
              {#if can_unblock && mayInOwn('sip.block')}<Act
                  kind="small"
                  label={words.blocks.unblockNamed(address)}
                  onclick={() => unblock(partition, address)}
                >
                  {words.blocks.unblock}
                </Act>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Turn name="blocks" total={blocks.value.total} per={PER} />
  {/if}
</Section>
