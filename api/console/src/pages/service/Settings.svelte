<!-- A server's general settings, its check and its storage. -->
<script lang="ts">
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { showsPast } from '../../state/past.svelte';
  import Act from '../../components/Act.svelte';
  import Facts from '../../components/Facts.svelte';
  import Section from '../../components/Section.svelte';
  import type { ServerWithUsage } from '../compute/dto';
  import { size, took } from '../compute/units';
  import { mayAct } from '../compute/writes';
  import { Later } from '../dashboard/later.svelte';
  import { forms } from '../servers/asked.svelte';
  import { addressesOf } from '../servers/nics';
  import { shownCpus } from '../servers/cpus';
  import { laterWithTexts } from '../guest/later';
  import { storageFacts } from '../servers/facts';
  import { isHeld } from '../servers/servers';
  import { shownCheck } from './check';
  import TestCall from './TestCall.svelte';
  import { timeAway } from './verdict';

  const { server }: { server: ServerWithUsage } = $props();

  const say = words.service;
  const own = words.servers;
  const shared = words.compute;
  const form = new Later(() => import('./CheckForm.svelte'));
  let isAsked = $state(false);
  $effect(() => {
    if (isAsked) void form.load();
  });

  const addresses = $derived(addressesOf(server));
  const { last_stop: stop, load } = $derived(server);
  const refused = $derived(isHeld(server) ? own.busy : null);
  const dialling = laterWithTexts(() => import('../calls/Dialling.svelte'), 'calls');
  $effect(() => void dialling.load());
</script>

<Section title={say.details}>
  {#snippet actions()}
    {#if mayAct('vps.edit')}
      <Act kind="small" {refused} onclick={() => (forms.open = { form: 'edit', server })}>{shared.edit}</Act>
      <Act kind="small" {refused} onclick={() => (isAsked = true)}>{say.changeCheck}</Act>
    {/if}
  {/snippet}
  <Facts
    facts={[
      [own.customer, server.partition_display_name ?? server.partition],
      [shared.host, server.host.name],
      [shared.addresses(addresses.length), addresses.join(', ')],
      [say.away, timeAway(server.service)],
      ['PBX', server.service.pbx],
      [say.check, shownCheck(server.check)],
      [
        say.whenSilent,
        server.check === 'off' ? null : server.restart_when_silent ? say.alertAndRestart : say.alertOnly,
      ],
      [
        own.since,
        ['running', 'stopped', 'failed'].includes(server.state) ? shortTime(server.since, clock.now) : null,
      ],
      [
        shared.memory,
        load?.memory_bytes
          ? shared.of(size(load.memory_bytes), size(server.memory_bytes))
          : size(server.memory_bytes),
      ],
      [own.cpus, shownCpus(server)],
      [shared.template, `${server.template} (${shared.engines[server.engine]})`],
      [own.timeZone, server.time_zone],
      [own.grace, String(server.grace_seconds)],
      [own.priority, String(server.priority)],
      [
        own.lastStop,
        stop && (stop.graceful ? own.graceful(took(stop.took_ms)) : shared.killed(stop.grace_seconds)),
      ],
      [own.created, shortTime(server.created_at, clock.now)],
    ]}
  />
</Section>
{#if isAsked && form.Component !== null}<form.Component {server} onclose={() => (isAsked = false)} />{/if}

{#if !showsPast()}
  {#if server.nics.length > 0}<TestCall {server} />{/if}
  {#if server.nics.length > 0 && dialling.Component !== null}<dialling.Component {server} />{/if}
  <Section title={own.storage}>
    <p class="dim">{own.storageMore}</p>
    <Facts facts={storageFacts(server)} />
  </Section>
{/if}
