<!-- The newest attacks of an address, and which telephone systems it attacked most. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Attack, EndpointCount, Page } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { Resource } from '../../../state/resource.svelte';
  import Bars from '../../../components/Bars.svelte';
  import TypeBadge from '../../../components/TypeBadge.svelte';
  import UserAgent from '../../../components/UserAgent.svelte';
  import AttackedSystem from '../../../components/AttackedSystem.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { term } from '../attacks/query';

  const { address, attacks, total }: { address: string; attacks: readonly Attack[]; total: number } =
    $props();

  const LATEST = 8;
  const MAX_VICTIMS = 6;

  const sourceTerm = $derived(term('from', address));
  const link = (q: string) => `/attacks?q=${encodeURIComponent(q)}`;
  const victims = new Resource<Page<EndpointCount>>(() => '/stats/endpoints', {
    params: () => ({ q: sourceTerm, per: MAX_VICTIMS }),
    changedBy: (event) => event.kind === 'attack' && event.data.source === address,
  });
  const bars = $derived(
    (victims.value?.items ?? []).map(({ endpoint, name, customer, attacks }) => ({
      key: endpoint,
      name: safeText(name ?? endpoint),
      about: name == null ? '' : endpoint,
      value: attacks,
      href: link(`${sourceTerm} ${term('to', endpoint)}`),
      title: customer == null ? endpoint : `${safeText(customer)}, ${endpoint}`,
    })),
  );

  $effect(() => victims.follow());
</script>

<section>
  <div class="head">
    <h2 id="its-attacks">{words.ip.attacks}</h2>
    <a href={link(sourceTerm)}>{words.ip.allAttacks(total)}</a>
  </div>
  <table class="rows" aria-labelledby="its-attacks">
    <thead class="unseen">
      <tr>
        <th>{words.attackLog.victim}</th><th>{words.attackLog.types}</th><th>
          {words.attackLog.userAgent}
        </th><th>{words.dashboard.time}</th>
      </tr>
    </thead>
    <tbody>
      {#each attacks.slice(0, LATEST) as attack (attack.id)}
        <tr>
          <td class="first">
            <AttackedSystem
              address={attack.victim}
              name={attack.victim_name ?? null}
              customer={attack.victim_customer ?? null}
            />
          </td>
          <td><TypeBadge type={attack.type} /></td>
          <td class="cut"><UserAgent text={attack.user_agent} known={attack.known_user_agent} /></td>
          <td class="act">
            <a class="when" href="{link(sourceTerm)}&open={attack.id}"><Timestamp at={attack.at} /></a>
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
</section>
{#if bars.length > 0}
  <section>
    <h2>{words.ip.victims}</h2>
    <Bars {bars} label={words.ip.victims} tone="bad" />
  </section>
{/if}

<style>
  .head {
    display: flex;
    align-items: baseline;
    justify-content: space-between;
    gap: 16px;
    padding-bottom: 6px;
  }

  .when {
    color: inherit;
    text-decoration: none;
  }

  .when:hover {
    text-decoration: underline;
  }

  @media (max-width: 720px) {
    tbody .cut {
      flex-basis: 40%;
      max-width: 100%;
    }
  }
</style>
