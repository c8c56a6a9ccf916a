<!-- Tells a customer that the address from which the browser comes is blocked. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Polled } from '../../../state/polled.svelte';
  import { mayInOwn, ownCustomers } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Notice from '../../../components/Notice.svelte';
  import type { CustomerAddress } from '../../compute/dto';
  import { reasonOf } from './reason';
  import { unblock } from './unblock';

  /** Each customer costs one request. The page Protection shows the blocks of the others. */
  const MAX_CUSTOMERS = 5;
  const texts = words.ownProtection;
  const names = $derived(ownCustomers().slice(0, MAX_CUSTOMERS));
  const rulings = new Polled<CustomerAddress[]>(() => names.join(), {
    fetch: (_, signal) =>
      Promise.all(names.map((name) => api.get<CustomerAddress>(`/partitions/${name}/ip/me`, {}, signal))),
    idleMs: 15_000,
  });
  $effect(() => rulings.follow());
</script>

{#each (rulings.value ?? []).filter(({ dropped }) => dropped) as ruling (ruling.partition)}
  <Notice tone="bad">
    <strong>{texts.youAreBlocked(ruling.address)}{names.length > 1 ? ` (${ruling.partition})` : ''}</strong>
    <span>{reasonOf(ruling)} {texts.phonesHere}</span>
    {#if ruling.can_unblock && mayInOwn('sip.block')}
      <ActionButton
        kind="main"
        label={words.blocks.unblockNamed(ruling.address)}
        onclick={() => unblock(ruling.partition, ruling.address)}
      >
        {words.blocks.unblock}
      </ActionButton>
    {:else if ruling.outcome.startsWith('provider')}<span>{texts.askProvider}</span>
    {:else}<a href="/protection?partition={ruling.partition}">{words.titles.protection}</a>{/if}
  </Notice>
{/each}
