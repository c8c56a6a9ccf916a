<!-- Why an address does not lead to its running server. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../../words';
  import { escapeInvisible } from '../../../lib/text';
  import { isProvider } from '../../../state/session.svelte';
  import Item from '../../alerts/Item.svelte';
  import type { Server } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';

  /** With `silence`, it is shown as an item among the server's troubles. */
  const { server, silence }: { server: Server; silence?: Snippet<[kind: string, headline: string]> } =
    $props();

  const texts = words.routing;
  const causes: Record<string, string | undefined> = texts.causes;
</script>

{#if server.unreachable !== null}
  {@const { code, address, detail } = server.unreachable}
  {@const headline = texts.unreachable(address)}
  {@const advice = causes[code] ?? escapeInvisible(detail)}
  {#if silence === undefined}
    <Remark tone="bad"><strong>{headline}</strong> {advice}</Remark>
  {:else}
    <Item severity="critical" {headline} {advice}>
      {#snippet actions()}
        {#if server.forwards.some(({ at }) => at === address)}
          <a class="button" href="/servers/{server.id}?part=network">{texts.toForwards}</a>
        {/if}
        {#if isProvider()}
          <a class="button" href="/networks">{texts.toNetworks}</a>
        {/if}
        {@render silence('address-unreachable', headline)}
      {/snippet}
    </Item>
  {/if}
{/if}
