<!-- What a host reports about itself, its self-tests, and what can be done with it. -->
<script lang="ts">
  import { words } from '../../words';
  import { isHeard } from '../../lib/cluster';
  import type { Host } from '../../lib/dto';
  import { formatNumber, fullTime } from '../../lib/format';
  import { sentence, visible } from '../../lib/text';
  import { hosts } from '../../state/cluster.svelte';
  import { may } from '../../state/session.svelte';
  import { laterWithTexts } from '../guest/later';
  import { remove } from './actions';
  import SelfTest from './SelfTest.svelte';

  const { host }: { host: Host } = $props();

  const say = words.hosts;
  const heard = $derived(isHeard(host));
  const refused = $derived(hosts.writesRefused ?? (heard ? say.removeRefused : null));
  const load = laterWithTexts(() => import('../service/HostLoad.svelte'), 'service');
  const servers = laterWithTexts(() => import('../failover/HostServers.svelte'), ['compute', 'failover']);
  $effect(() => void load.load());
  $effect(() => (may('vps.read') ? void servers.load() : undefined));

  interface Fact {
    name: string;
    text: string | null;
    /** A sentence, which takes a line of its own. */
    long?: boolean;
  }

  const facts = $derived.by((): Fact[] => {
    const { address, kernel, firewall, sensor, reports, geo } = host;
    const number = (value: number | undefined) => (value === undefined ? null : formatNumber(value));
    const known = [{ name: say.address, text: address }];
    if (!heard) return known;
    const built = geo === null || geo.built_at === null ? null : say.builtAt(fullTime(geo.built_at));
    return [
      { name: say.firewall, text: visible(firewall.reason), long: true },
      {
        name: say.database,
        text: geo === null || geo.problem === '' ? built : visible(geo.problem),
        long: true,
      },
      ...known,
      { name: say.sensorOn, text: sensor === null ? null : visible(sensor.source) },
      { name: say.kernel, text: kernel },
      { name: say.messages, text: number(sensor?.sip_messages) },
      { name: say.malformed, text: number(sensor?.malformed) },
      { name: say.lostPackets, text: number(sensor?.dropped) },
      {
        name: say.reports,
        text:
          reports &&
          (reports.last_at === null
            ? say.noReport(reports.listen)
            : say.reportsCame(reports.received, reports.listen, fullTime(reports.last_at))),
      },
    ];
  });
</script>

{#if !heard}<p>{say.silentMore}</p>{/if}
{#each host.alerts as { kind, detail } (kind)}
  <p class="alert">{sentence(detail)}</p>
{/each}
{#if servers.Component !== null}<servers.Component {host} />{/if}
{#if heard && load.Component !== null}<load.Component id={host.id} />{/if}
<dl>
  {#each facts as { name, text, long } (name)}
    {#if text}<div class:long>
        <dt class="dim">{name}</dt>
        <dd>{text}</dd>
      </div>{/if}
  {/each}
</dl>
<div class="links">
  {#if may('log.read')}<a class="button small" href="/events?host={host.id}">{say.events}</a>{/if}
  {#if may('host.members')}
    <button
      type="button"
      class="button small"
      aria-disabled={refused !== null}
      title={refused}
      onclick={() => refused === null && remove(host)}
    >
      {say.remove}
    </button>
  {/if}
</div>
{#if heard}<SelfTest {host} />{/if}

<style>
  .alert {
    padding-top: 8px;
    color: var(--warn-text);
  }

  dl {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(330px, 100%), 1fr));
    gap: 6px 32px;
    padding-block: 8px 12px;
  }

  dl div {
    display: grid;
    grid-template-columns: 150px minmax(0, 1fr);
    gap: 12px;
  }

  dl .long {
    grid-column: 1 / -1;
  }

  dd {
    overflow-wrap: anywhere;
  }

  .links {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
  }
</style>
