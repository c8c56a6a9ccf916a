<!-- The busiest processes of a server or of a host. -->
<script lang="ts">
  import { words } from '../../../words';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import Remark from '../../compute/Remark.svelte';
  import { decimal, size } from '../../compute/units';

  interface Process {
    id: number;
    name: string;
    cpu_percent: number;
    memory_bytes: number;
    /** For a host's process, this is the server that it belongs to. */
    server?: { id: string; name: string } | null;
  }

  const {
    processes,
    staleSince,
    none,
  }: { processes: readonly Process[]; staleSince: string | null; none: string } = $props();

  const texts = words.service;
</script>

{#if staleSince !== null}<Remark>{texts.stale(shortTime(staleSince, clock.now))}</Remark>{/if}
{#if processes.length > 0}
  <table class="rows" aria-label={texts.processes}>
    <thead>
      <tr>
        <th>{texts.process}</th><th class="number">PID</th><th class="number">CPU</th><th class="number">
          {texts.graphs.memory}
        </th>
      </tr>
    </thead>
    <tbody>
      {#each processes as { id, name, cpu_percent: cpu, memory_bytes: memory, server } (id)}
        <tr>
          <th scope="row" class="wide">
            <bdi class="mono">{safeText(name)}</bdi>
            {#if server}<a href="/servers/{server.id}">{server.name}</a>{/if}
          </th>
          <td class="number" data-label="PID">{id}</td>
          <td class="number" data-label="CPU">{decimal(cpu)} %</td>
          <td class="number" data-label={texts.graphs.memory}>{size(memory)}</td>
        </tr>
      {/each}
    </tbody>
  </table>
{:else}
  <EmptyState text={none} />
{/if}

<style>
  table {
    max-width: 720px;
  }
</style>
