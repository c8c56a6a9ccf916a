<!-- Attacks, one in each row; a row opens in place. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import ChevronRight from '@lucide/svelte/icons/chevron-right';
  import { words } from '../../../words';
  import type { Attack, Page } from '../../../lib/dto';
  import { zone } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import Address from '../../../components/Address.svelte';
  import Country from '../../../components/Country.svelte';
  import TypeBadge from '../../../components/TypeBadge.svelte';
  import UserAgent from '../../../components/UserAgent.svelte';
  import AttackedSystem from '../../../components/AttackedSystem.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import Details from './Details.svelte';

  const { attacks }: { attacks: readonly Attack[] } = $props();

  /** The most attacks of one entry that are searched for the linked one. */
  const MAX_IN_ENTRY = 50;

  /**
   * A link may lead to an attack that is on another page by now: it is the first row until it is
   * closed.
   */
  const linked = route.params.get('open') ?? '';
  const around = new Resource<Page<Attack>>(() => '/attacks', {
    params: () => ({ as_of: Number.parseInt(linked), per: MAX_IN_ENTRY }),
  });

  const open = $derived(route.params.get('open'));
  const isElsewhere = $derived(
    /^\d+-\d+$/.test(linked) && open === linked && !attacks.some(({ id }) => id === linked),
  );
  const first = $derived(isElsewhere ? around.value?.items.find(({ id }) => id === linked) : undefined);
  const rows = $derived(first === undefined ? attacks : [first, ...attacks]);

  $effect(() => {
    if (isElsewhere) return untrack(() => around.follow());
  });

  function toggle(id: string): void {
    route.filter({ open: open === id ? null : id, page: route.params.get('page') });
  }

  /** A click anywhere in a row opens it, unless it was meant for a link or marked text. */
  function click(event: MouseEvent, id: string): void {
    const isOther = event.target instanceof Element && event.target.closest('a, button') !== null;
    if (!isOther && getSelection()?.isCollapsed !== false) toggle(id);
  }
</script>

<table class="rows">
  <caption class="unseen">{words.attackLog.caption}</caption>
  <thead>
    <tr>
      <th scope="col" class="attacker">{words.attackLog.attacker}</th>
      <th scope="col">{words.attackLog.victim}</th>
      <th scope="col">{words.attackLog.types}</th>
      <th scope="col">{words.attackLog.userAgent}</th>
      <th scope="col">{words.attackLog.time(zone(clock.now))}</th>
    </tr>
  </thead>
  <tbody>
    {#each rows as attack (attack.id)}
      {@const isOpen = attack.id === open}
      <!-- The keyboard uses the button in the row. -->
      <tr class:isOpen onclick={(event) => click(event, attack.id)}>
        <td class="first">
          <span class="attacker">
            <button
              type="button"
              aria-expanded={isOpen}
              aria-label={words.attackLog.details(attack.source)}
              onclick={() => toggle(attack.id)}
            >
              <ChevronRight size={16} strokeWidth={1.75} />
            </button>
            <Address address={attack.source} />{#if attack.country !== null}<Country
                code={attack.country}
              />{/if}
          </span>
          {#if attack.source_name}<bdi class="dim small customer server">
              {safeText([attack.source_name, attack.source_customer].filter(Boolean).join(' · '))}
            </bdi>{/if}
        </td>
        <td class="victim">
          <AttackedSystem
            address={attack.victim}
            name={attack.victim_name ?? null}
            customer={attack.victim_customer ?? null}
          />{#if attack.victim_customer}<bdi class="dim small customer">
              {safeText(attack.victim_customer)}
            </bdi>{/if}
        </td>
        <td class="type"><TypeBadge type={attack.type} /></td>
        <td class="cut"><UserAgent text={attack.user_agent} known={attack.known_user_agent} /></td>
        <td class="when"><Timestamp at={attack.at} /></td>
      </tr>
      {#if isOpen}<tr class="details"><td colspan="5" class="wide"><Details {attack} /></td></tr>{/if}
    {/each}
  </tbody>
</table>

<style>
  tbody tr:not(.details) {
    cursor: pointer;
  }

  thead .attacker,
  .server {
    padding-inline-start: 28px;
  }

  span.attacker {
    display: inline-flex;
    align-items: center;
    gap: 4px;
    max-width: 100%;
  }

  button {
    flex: none;
    display: grid;
    place-items: center;
    width: 24px;
    height: 24px;
    padding: 0;
    border: 0;
    border-radius: 4px;
    background: none;
    color: var(--dim);
  }

  button :global(svg) {
    transition: transform 150ms;
  }

  button[aria-expanded='true'] :global(svg) {
    transform: rotate(90deg);
  }

  .isOpen,
  .details {
    background: var(--panel);
  }

  .details td {
    border-top: 0;
  }

  .customer {
    display: block;
  }

  .when {
    white-space: nowrap;
  }

  @media (max-width: 720px) {
    tbody .first {
      flex-basis: 100%;
    }

    tbody .cut {
      max-width: 100%;
    }

    tbody .victim {
      flex: 1 1 auto;
    }

    tbody .details {
      padding-top: 0;
      border-top: 0;
    }
  }
</style>
