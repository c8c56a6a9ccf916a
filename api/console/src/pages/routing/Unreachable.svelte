<!-- Why an address does not lead to its running server. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../words';
  import { escapeInvisible } from '../../lib/text';
  import { isProvider } from '../../state/session.svelte';
  import Item from '../alerts/Item.svelte';
  import type { Vps } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';

  /** With `silence`, it is an item among the server's troubles. */
  const { vps, silence }: { vps: Vps; silence?: Snippet<[kind: string, what: string]> } = $props();

  const say = words.routing;
  const causes: Record<string, string | undefined> = say.causes;
</script>

{#if vps.unreachable !== null}
  {@const { code, address, detail } = vps.unreachable}
  {@const what = say.unreachable(address)}
  {@const advice = causes[code] ?? escapeInvisible(detail)}
  {#if silence === undefined}
    <Remark tone="bad"><strong>{what}</strong> {advice}</Remark>
  {:else}
    <Item severity="critical" {what} {advice}>
      {#snippet actions()}
        {#if vps.forwards.some(({ at }) => at === address)}
          <a class="button" href="/servers/{vps.id}?part=network">{say.toForwards}</a>
        {/if}
        {#if isProvider()}
          <a class="button" href="/networks">{say.toNetworks}</a>
        {/if}
        {@render silence('address-unreachable', what)}
      {/snippet}
    </Item>
  {/if}
{/if}
