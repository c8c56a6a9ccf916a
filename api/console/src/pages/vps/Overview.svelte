<!-- How a server is, and what keeps it busy. -->
<script lang="ts">
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import Facts from '../../components/Facts.svelte';
  import Section from '../../components/Section.svelte';
  import type { VpsWithUsage } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
  import Remark from '../compute/Remark.svelte';
  import { decimal, size, took } from '../compute/units';
  import Age from './Age.svelte';
  import { addressesOf } from './cards';
  import { shownCpus } from './cpus';
  import Power from './Power.svelte';

  const { vps }: { vps: VpsWithUsage } = $props();

  const say = words.vps;
  const shared = words.compute;
  const used = $derived(vps.load?.memory_bytes);
  const addresses = $derived(addressesOf(vps));
  const stop = $derived(vps.last_stop);
</script>

<dl>
  <div><dt class="dim small">{shared.state}</dt><dd><Power {vps} /></dd></div>
  <div><dt class="dim small">{shared.memory}</dt><dd class="figures">{used ? shared.of(size(used), size(vps.memory_bytes)) : size(vps.memory_bytes)}</dd></div>
  <div><dt class="dim small">{say.point}</dt><dd><Age recovery={vps.recovery} /></dd></div>
</dl>
<Facts
  facts={[
    [say.since, ['running', 'stopped', 'failed'].includes(vps.state) ? shortTime(vps.since, clock.now) : null],
    [shared.host, vps.host.name],
    [shared.addresses(addresses.length), addresses.join(', ')],
    [say.cpus, shownCpus(vps)],
    [shared.template, `${vps.template} (${vps.engine})`],
    [shared.partition, vps.partition],
    [say.timeZone, vps.time_zone],
    [say.grace, String(vps.grace_seconds)],
    [say.lastStop, stop && (stop.graceful ? say.graceful(took(stop.took_ms)) : shared.killed(stop.grace_seconds))],
    [say.created, shortTime(vps.created_at, clock.now)],
  ]}
/>

<Section title={say.processes}>
  {#if vps.load?.stale_since}<Remark>{say.stale(shortTime(vps.load.stale_since, clock.now))}</Remark>{/if}
  {#if vps.load?.processes.length}
    <table class="rows" aria-label={say.processes}>
      <thead><tr><th>{say.process}</th><th class="number">PID</th><th class="number">CPU</th><th class="number">{shared.memory}</th></tr></thead>
      <tbody>
        {#each vps.load.processes as process (process.id)}
          <tr>
            <th scope="row" class="mono wide"><bdi>{process.name}</bdi></th>
            <td class="number" data-label="PID">{process.id}</td>
            <td class="number" data-label="CPU">{decimal(process.cpu_percent)} %</td>
            <td class="number" data-label={shared.memory}>{size(process.memory_bytes)}</td>
          </tr>
        {/each}
      </tbody>
    </table>
  {:else}
    <Nothing text={vps.state === 'stopped' ? say.notRunning : say.noProcesses} />
  {/if}
</Section>

<style>
  dl {
    display: flex;
    flex-wrap: wrap;
    gap: 12px 48px;
    padding-block: 20px 4px;
  }

  dd {
    font-size: 18px;
    line-height: 28px;
  }

  table {
    max-width: 720px;
  }
</style>
