<!-- A server's first tab: whether its phones work, what is wrong if not, and the figures behind that. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { showsPast } from '../../state/past.svelte';
  import Act from '../../components/Act.svelte';
  import Facts from '../../components/Facts.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import { concerns } from '../alerts/concerns';
  import { openAlerts } from '../alerts/open';
  import type { Vps, VpsWithUsage } from '../compute/dto';
  import { missingOf, phonesBack } from '../compute/phones-back';
  import { mayAct } from '../compute/writes';
  import { size, took } from '../compute/units';
  import { Later } from '../dashboard/later.svelte';
  import { addressesOf } from '../vps/cards';
  import { shownCpus } from '../vps/cpus';
  import Power from '../vps/Power.svelte';
  import { isHeld } from '../vps/servers';
  import { shownCheck } from './check';
  import { polledPhones } from './phones';
  import Recent from './Recent.svelte';
  import { blockedAddresses, copies, counts, flaws, timeAway, whyUnknown } from './verdict';

  /** `load` is undefined while only the list's row is known. `children` end the verdict. */
  const {
    vps: reported,
    load,
    children,
  }: { vps: Vps; load: VpsWithUsage['load'] | undefined; children: Snippet } = $props();

  const say = words.service;
  const own = words.vps;
  const shared = words.compute;
  const open = openAlerts();
  const phones = polledPhones(() => (showsPast() ? null : `/vps/${reported.id}/phones`));
  const troubles = new Later(() => import('./Troubles.svelte'));
  const figures = new Later(() => import('./Figures.svelte'));
  const form = new Later(() => import('./CheckForm.svelte'));
  let isAsked = $state(false);
  $effect(() => open.follow());
  $effect(() => phones.follow());
  $effect(() => void troubles.load());
  $effect(() => (showsPast() ? undefined : void figures.load()));
  $effect(() => (isAsked ? void form.load() : undefined));

  /** The list of phones shows an unblocking at once; the host's report takes some seconds. */
  const vps = $derived(
    phones.value?.complete
      ? {
          ...reported,
          service: { ...reported.service, blocked_addresses: blockedAddresses(phones.value.items).length },
        }
      : reported,
  );
  const alerts = $derived((open.value ?? []).filter((alert) => concerns(alert, vps)));
  const addresses = $derived(addressesOf(vps));
  const copied = $derived(copies(vps, clock.now));
  const stop = $derived(vps.last_stop);
  const back = $derived(vps.service.phones_back);
</script>

<section class="verdict" aria-label={say.title}>
  <div class="first">
    <strong><Power {vps} {alerts} />{vps.state === 'stopping' ? '' : '.'}</strong>
    {#if vps.wanted === 'running' && !showsPast()}{counts(vps.service)}
      <span class="warn">{flaws(vps.service)}</span>{/if}
  </div>
  {#if showsPast()}<p class="dim">{say.noPast}</p>{:else if whyUnknown(vps) !== ''}<p class="dim">
      {whyUnknown(vps)}
    </p>{/if}
  {#if !showsPast()}<Recent recent={vps.service.recent_calls} scope={{ vps: vps.id }} />{/if}
  {#if back !== null && !showsPast()}<p class={missingOf(back) > 0 ? 'warn' : 'dim'}>
      {say.sinceStart}
      {phonesBack(back)}
    </p>{/if}
  <p class={copied.isBad ? 'warn' : 'dim'}>{copied.text}</p>
  {@render children()}
</section>
{#if troubles.Component !== null}<troubles.Component {vps} {alerts} phones={phones.value?.items ?? []} />{/if}
{#if open.problem !== null}<Loading of={open} />{/if}

{#if figures.Component !== null && !showsPast()}<figures.Component {vps} {phones} {load} />{/if}

<Section title={say.details}>
  {#snippet actions()}
    {#if mayAct('vps.edit')}<Act
        kind="small"
        refused={isHeld(vps) ? own.busy : null}
        onclick={() => (isAsked = true)}
      >
        {say.changeCheck}
      </Act>{/if}
  {/snippet}
  <Facts
    facts={[
      [own.customer, vps.partition],
      [shared.host, vps.host.name],
      [shared.addresses(addresses.length), addresses.join(', ')],
      [say.away, timeAway(vps.service)],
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

<style>
  .verdict {
    display: grid;
    gap: 2px;
    padding-block: 20px 12px;
  }

  .first {
    font-size: 18px;
    line-height: 28px;
  }

  .warn {
    color: var(--warn-text);
  }
</style>
