<!-- The metrics of a server: its own failing accounts, its history and its processes. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { FailingAccount } from '../../../lib/dto';
  import Section from '../../../components/Section.svelte';
  import type { Server, ServerWithUsage } from '../../compute/dto';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import History from './History.svelte';
  import Processes from './Processes.svelte';

  const {
    server,
    failing,
    load,
  }: { server: Server; failing: readonly FailingAccount[]; load: ServerWithUsage['load'] | undefined } =
    $props();

  const texts = words.service;
  const knownFailing = $derived(failing.filter(({ stranger }) => !stranger));
  const table = new Lazy(() => import('./Failing.svelte'));
  $effect(() => {
    if (knownFailing.length > 0) void table.load();
  });
</script>

{#if table.Component !== null}<table.Component accounts={knownFailing} />{/if}
<History id={server.id} />
{#if load !== undefined && server.state !== 'unknown'}
  <Section title={texts.processes}>
    <Processes
      processes={load?.processes ?? []}
      staleSince={load?.stale_since ?? null}
      none={server.state === 'stopped' ? words.servers.notRunning : texts.noProcesses}
    />
  </Section>
{/if}
