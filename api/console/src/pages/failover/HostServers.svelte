<!--
  The servers of a host as a whole: take them over, fail them back, drain the host and undrain it.
-->
<script lang="ts">
  import { words } from '../../words';
  import { isResponding } from '../../lib/cluster';
  import type { Host } from '../../lib/dto';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Loading from '../../components/Loading.svelte';
  import { openAlerts } from '../alerts/open';
  import type { HostServers } from '../compute/dto';
  import DrainForm from './DrainForm.svelte';
  import DrainProgress from './DrainProgress.svelte';
  import HostFailbackForm from './HostFailbackForm.svelte';
  import HostTakeoverForm from './HostTakeoverForm.svelte';
  import { isDrainAtWork, offers, type Offer } from './offers';

  const { host }: { host: Host } = $props();

  const texts = words.failover;
  const id = $props.id();
  const hostServers = new Polled<HostServers>(() => `/hosts/${host.id}/servers`, { isBusy: isDrainAtWork });
  const alerts = openAlerts(() => ({ host: host.id, kind: 'engines-down' }));
  $effect(() => hostServers.follow());
  $effect(() => alerts.follow());

  let openOffer = $state<Offer | null>(null);
  const onclose = () => (openOffer = null);
  const isDown = $derived(
    !isResponding(host) ||
      (alerts.value ?? []).some(({ kind, subject }) => kind === 'engines-down' && subject.id === host.id),
  );
</script>

{#if hostServers.problem !== null}<Loading resource={hostServers} />{/if}
{#if hostServers.value !== null}
  {@const { lease, draining, deadline, drain, here, dependents, moved_away: away } = hostServers.value}
  {@const offered = offers(hostServers.value, isDown)}
  {#if here + away > 0 || offered.length > 0}
    <section aria-labelledby={id}>
      <h2 {id}>{texts.title}</h2>
      <p>
        {texts.here(here)}
        {#if here > 0}<a href="/servers?host={host.id}">{texts.seeThem}</a>.{/if}
        {#if away > 0 && !draining}{texts.movedAway(away)}{/if}
        {#if draining}{here + dependents.length > 0 ? texts.draining : texts.drained}{/if}
        {#if deadline !== null && isDrainAtWork(hostServers.value)}{texts.movesBy(
            shortTime(deadline, clock.now),
          )}{/if}
      </p>
      {#each draining ? dependents : [] as { vps: serverId, name, code, address } (serverId)}
        <p><a href="/servers/{serverId}/network">{name}</a> {texts.depends[code](address)}</p>
      {/each}
      {#if here > 0 && lease.state === 'shut_down'}<p>{texts.shutDown}</p>
      {:else if here > 0 && lease.long_lease_until !== null && clock.now < Date.parse(lease.long_lease_until)}<p>
          {texts.stopped(shortTime(lease.long_lease_until, clock.now))}
        </p>{/if}
      {#if drain.length > 0 && (draining || drain.some(({ state }) => state !== 'done'))}<DrainProgress
          {drain}
          label={texts.progress[draining ? 'drain' : 'undrain']}
        />{/if}
      {#if may('vps.takeover') && offered.length > 0}
        <div class="buttons">
          {#each offered as offer, index (offer)}<ActionButton
              {...index === 0 && { kind: 'main' }}
              onclick={() => (openOffer = offer)}
            >
              {texts[offer]}
            </ActionButton>{/each}
        </div>
      {/if}
    </section>
  {/if}
  {#if openOffer === 'takeOverAll'}<HostTakeoverForm {host} {onclose} />
  {:else if openOffer === 'failBackAll'}<HostFailbackForm {host} {onclose} />
  {:else if openOffer !== null}<DrainForm {host} verb={openOffer} {onclose} />{/if}
{/if}

<style>
  section {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 8px;
    padding-block: 12px 8px;
  }

  section > h2 {
    font-size: 14px;
  }

  .buttons {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
  }
</style>
