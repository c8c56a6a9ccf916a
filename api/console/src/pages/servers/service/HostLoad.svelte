<!-- A host's own metrics and its busiest processes. -->
<script lang="ts">
  import { words } from '../../../words';
  import { Polled } from '../../../state/polled.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { HostLoad } from '../../compute/dto';
  import { decimal, size } from '../../compute/units';
  import Processes from './Processes.svelte';

  const { id }: { id: string } = $props();

  const texts = words.service;
  const load = new Polled<HostLoad>(() => `/hosts/${id}/load`);
  $effect(() => load.follow());
</script>

<Loading resource={load} />
{#if load.value !== null}
  {@const {
    processors,
    cpu_percent: cpu,
    load_average: averages,
    memory_bytes: all,
    memory_used_bytes: used,
    processes,
    stale_since: staleSince,
  } = load.value}
  <Facts
    facts={[
      [
        texts.graphs.processor,
        cpu === null || processors === null
          ? texts.unknown
          : texts.ofProcessors(`${decimal(cpu)}\u00a0%`, processors),
      ],
      [texts.loadAverage, averages?.map(decimal).join(' · ') ?? texts.unknown],
      [texts.graphs.memory, used === null || all === null ? texts.unknown : texts.of(size(used), size(all))],
    ]}
  />
  <div><Processes {processes} {staleSince} none={texts.noProcesses} /></div>
{/if}

<style>
  div {
    padding-block: 8px 16px;
  }
</style>
