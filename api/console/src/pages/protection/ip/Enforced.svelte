<!-- Which hosts drop the packets of a blocked address. -->
<script lang="ts">
  import { words } from '../../../words';
  import { enforcedOn, isResponding } from '../../../lib/cluster';
  import type { Block, Host } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { hosts } from '../../../state/cluster.svelte';

  /**
   * `isSparedHere` means that this console's host never blocks the address, such as its own
   * gateway.
   */
  const { block, isSparedHere }: { block: Block; isSparedHere: boolean } = $props();

  const allHosts = $derived(hosts.cluster?.hosts ?? []);
  const on = $derived(new Set(enforcedOn(block, hosts.cluster)));

  function state(host: Host): keyof typeof words.ip.enforcedBy {
    if (!isResponding(host)) return 'silent';
    if (host.this && isSparedHere) return 'spares';
    if (on.has(host.id)) return 'drops';
    if (host.firewall.mode === 'enforcing') return 'notYet';
    return host.firewall.mode === 'watch-only' ? 'watches' : host.firewall.mode;
  }
</script>

{#if allHosts.length > 0}
  <section>
    <h2 id="enforced">{words.ip.enforced}</h2>
    <ul aria-labelledby="enforced">
      {#each allHosts as host (host.id)}
        {@const how = state(host)}
        <li
          data-how={how}
          title={host.firewall.reason === '' || words.original !== '' ? null : safeText(host.firewall.reason)}
        >
          <a class="mono" href="/hosts/{host.id}">{host.name}</a>
          <span class="small">{words.ip.enforcedBy[how]}</span>
        </li>
      {/each}
    </ul>
  </section>
{/if}

<style>
  ul {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
    padding-top: 10px;
  }

  li {
    display: grid;
    min-width: 120px;
    padding: 5px 12px 6px;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--panel);
  }

  a {
    color: var(--ink);
    font-weight: 600;
    text-decoration-color: var(--line-strong);
  }

  .small {
    color: var(--warn-text);
  }

  li[data-how='drops'] .small {
    color: var(--good);
  }

  li:is([data-how='silent'], [data-how='failing']) .small {
    color: var(--bad);
  }
</style>
