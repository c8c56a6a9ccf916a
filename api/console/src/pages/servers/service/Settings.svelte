<!-- A server's general settings, its check and its storage. -->
<script lang="ts">
  import { words } from '../../../words';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { showsPast } from '../../../state/past.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Section from '../../../components/Section.svelte';
  import type { ServerWithUsage } from '../../compute/dto';
  import { size, took } from '../../compute/units';
  import { mayAct } from '../../compute/writes';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import { forms } from '../open-form.svelte';
  import { addressesOf } from '../nics';
  import { shownCpus } from '../cpus';
  import { lazyWithTexts } from '../guest/lazy';
  import { storageFacts } from '../facts';
  import { isHeld } from '../servers';
  import { shownCheck } from './check';
  import TestCall from './TestCall.svelte';
  import { timeAway } from './verdict';

  const { server }: { server: ServerWithUsage } = $props();

  const texts = words.service;
  const serverTexts = words.servers;
  const computeTexts = words.compute;
  const form = new Lazy(() => import('./CheckForm.svelte'));
  let isFormOpen = $state(false);
  $effect(() => {
    if (isFormOpen) void form.load();
  });

  const addresses = $derived(addressesOf(server));
  const { last_stop: stop, load } = $derived(server);
  const refused = $derived(isHeld(server) ? serverTexts.busy : null);
  const dialling = lazyWithTexts(() => import('../calls/Dialling.svelte'), 'calls');
  $effect(() => void dialling.load());
</script>

<Section title={texts.details}>
  {#snippet actions()}
    {#if mayAct('vps.edit')}
      <ActionButton kind="small" {refused} onclick={() => (forms.open = { form: 'edit', server })}>
        {computeTexts.edit}
      </ActionButton>
      <ActionButton kind="small" {refused} onclick={() => (isFormOpen = true)}>
        {texts.changeCheck}
      </ActionButton>
    {/if}
  {/snippet}
  <Facts
    facts={[
      [serverTexts.customer, server.partition_display_name ?? server.partition],
      [computeTexts.host, server.host.name],
      [computeTexts.addresses(addresses.length), addresses.join(', ')],
      [texts.away, timeAway(server.service)],
      ['PBX', server.service.pbx],
      [texts.check, shownCheck(server.check)],
      [
        texts.whenSilent,
        server.check === 'off' ? null : server.restart_when_silent ? texts.alertAndRestart : texts.alertOnly,
      ],
      [
        serverTexts.since,
        ['running', 'stopped', 'failed'].includes(server.state) ? shortTime(server.since, clock.now) : null,
      ],
      [
        computeTexts.memory,
        load?.memory_bytes
          ? computeTexts.of(size(load.memory_bytes), size(server.memory_bytes))
          : size(server.memory_bytes),
      ],
      [serverTexts.cpus, shownCpus(server)],
      [computeTexts.template, `${server.template} (${computeTexts.engines[server.engine]})`],
      [serverTexts.timeZone, server.time_zone],
      [serverTexts.grace, String(server.grace_seconds)],
      [serverTexts.priority, String(server.priority)],
      [
        serverTexts.lastStop,
        stop &&
          (stop.graceful
            ? serverTexts.graceful(took(stop.took_ms))
            : computeTexts.killed(stop.grace_seconds)),
      ],
      [serverTexts.created, shortTime(server.created_at, clock.now)],
    ]}
  />
</Section>
{#if isFormOpen && form.Component !== null}<form.Component
    {server}
    onclose={() => (isFormOpen = false)}
  />{/if}

{#if !showsPast()}
  {#if server.nics.length > 0}<TestCall {server} />{/if}
  {#if server.nics.length > 0 && dialling.Component !== null}<dialling.Component {server} />{/if}
  <Section title={serverTexts.storage}>
    <p class="dim">{serverTexts.storageHelp}</p>
    <Facts facts={storageFacts(server)} />
  </Section>
{/if}
