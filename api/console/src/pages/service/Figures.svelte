<!-- The figures of a server: its history, phones, trunks and processes. -->
<script lang="ts">
  import { words } from '../../words';
  import type { PhoneList } from '../../lib/dto';
  import type { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import type { Vps, VpsWithUsage } from '../compute/dto';
  import { Later } from '../dashboard/later.svelte';
  import History from './History.svelte';
  import Processes from './Processes.svelte';
  import Served from './Served.svelte';
  import Trunks from './Trunks.svelte';

  const {
    vps,
    phones,
    load,
  }: { vps: Vps; phones: Polled<PhoneList>; load: VpsWithUsage['load'] | undefined } = $props();

  const say = words.service;
  const failing = $derived(phones.value?.failing ?? []);
  /** The attempts of strangers come after the phones, unless the search has led to one. */
  const isUrgent = $derived(
    failing.some(({ stranger, account }) => !stranger || account === route.params.get('phone')),
  );
  const table = new Later(() => import('./Failing.svelte'));
  $effect(() => (failing.length > 0 ? void table.load() : undefined));
</script>

{#if isUrgent && table.Component !== null}<table.Component accounts={failing} />{/if}
<History id={vps.id} />
<Section title={say.phones}>
  <Loading of={phones} />
  <Served list={phones.value} label={say.phones} />
</Section>
{#if !isUrgent && table.Component !== null}<table.Component accounts={failing} />{/if}
{#if vps.service.trunks.length > 0}<Trunks trunks={vps.service.trunks} />{/if}
{#if load !== undefined && vps.state !== 'unknown'}
  <Section title={say.processes}>
    <Processes
      processes={load?.processes ?? []}
      staleSince={load?.stale_since ?? null}
      none={vps.state === 'stopped' ? words.vps.notRunning : say.noProcesses}
    />
  </Section>
{/if}
