<!-- A server's general settings, its check and its storage. -->
<script lang="ts">
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { showsPast } from '../../state/past.svelte';
  import Act from '../../components/Act.svelte';
  import Facts from '../../components/Facts.svelte';
  import Section from '../../components/Section.svelte';
  import type { VpsWithUsage } from '../compute/dto';
  import { size, took } from '../compute/units';
  import { mayAct } from '../compute/writes';
  import { Later } from '../dashboard/later.svelte';
  import { forms } from '../vps/asked.svelte';
  import { addressesOf } from '../vps/cards';
  import { shownCpus } from '../vps/cpus';
  import { laterWithTexts } from '../guest/later';
  import { storageFacts } from '../vps/facts';
  import { isHeld } from '../vps/servers';
  import { shownCheck } from './check';
  import TestCall from './TestCall.svelte';
  import { timeAway } from './verdict';

  const { vps }: { vps: VpsWithUsage } = $props();

  const say = words.service;
  const own = words.vps;
  const shared = words.compute;
  const form = new Later(() => import('./CheckForm.svelte'));
  let isAsked = $state(false);
  $effect(() => {
    if (isAsked) void form.load();
  });

  const addresses = $derived(addressesOf(vps));
  const { last_stop: stop, load } = $derived(vps);
  const refused = $derived(isHeld(vps) ? own.busy : null);
  const dialling = laterWithTexts(() => import('../calls/Dialling.svelte'), 'calls');
  $effect(() => void dialling.load());
</script>

<Section title={say.details}>
  {#snippet actions()}
    {#if mayAct('vps.edit')}
      <Act kind="small" {refused} onclick={() => (forms.open = { form: 'edit', vps })}>{shared.edit}</Act>
      <Act kind="small" {refused} onclick={() => (isAsked = true)}>{say.changeCheck}</Act>
    {/if}
  {/snippet}
  <Facts
    facts={[
      [own.customer, vps.partition_display_name ?? vps.partition],
      [shared.host, vps.host.name],
      [shared.addresses(addresses.length), addresses.join(', ')],
      [say.away, timeAway(vps.service)],
      ['PBX', vps.service.pbx],
      [say.check, shownCheck(vps.check)],
      [
        say.whenSilent,
        vps.check === 'off' ? null : vps.restart_when_silent ? say.alertAndRestart : say.alertOnly,
      ],
      [
        own.since,
        ['running', 'stopped', 'failed'].includes(vps.state) ? shortTime(vps.since, clock.now) : null,
      ],
      [
        shared.memory,
        load?.memory_bytes
          ? shared.of(size(load.memory_bytes), size(vps.memory_bytes))
          : size(vps.memory_bytes),
      ],
      [own.cpus, shownCpus(vps)],
      [shared.template, `${vps.template} (${shared.engines[vps.engine]})`],
      [own.timeZone, vps.time_zone],
      [own.grace, String(vps.grace_seconds)],
      [own.priority, String(vps.priority)],
      [
        own.lastStop,
        stop && (stop.graceful ? own.graceful(took(stop.took_ms)) : shared.killed(stop.grace_seconds)),
      ],
      [own.created, shortTime(vps.created_at, clock.now)],
    ]}
  />
</Section>
{#if isAsked && form.Component !== null}<form.Component {vps} onclose={() => (isAsked = false)} />{/if}

{#if !showsPast()}
  {#if vps.nics.length > 0}<TestCall {vps} />{/if}
  {#if vps.nics.length > 0 && dialling.Component !== null}<dialling.Component {vps} />{/if}
  <Section title={own.storage}>
    <p class="dim">{own.storageMore}</p>
    <Facts facts={storageFacts(vps)} />
  </Section>
{/if}
