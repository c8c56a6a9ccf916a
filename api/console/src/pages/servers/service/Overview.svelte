<!--
  A server's first tab: whether its phones work, what is wrong if not, and the metrics behind that.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../../words';
  import type { Alert } from '../../../lib/dto';
  import { clock } from '../../../state/clock.svelte';
  import { showsPast } from '../../../state/past.svelte';
  import type { Server, ServerWithUsage } from '../../compute/dto';
  import { missingOf, phonesBack } from '../../compute/phones-back';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import { lazyWithTexts } from '../guest/lazy';
  import Power from '../Power.svelte';
  import { polledPhones } from './phones';
  import Recent from './Recent.svelte';
  import { blockedAddresses, copies, counts, flaws, whyUnknown } from './verdict';

  /**
   * `load` is undefined while only the list's row is known. `children` are shown after the verdict.
   */
  const {
    server: reported,
    alerts,
    load,
    children,
  }: {
    server: Server;
    alerts: readonly Alert[];
    load: ServerWithUsage['load'] | undefined;
    children: Snippet;
  } = $props();

  const texts = words.service;
  const phones = polledPhones(() => (showsPast() ? null : `/vps/${reported.id}/phones`));
  const troubles = new Lazy(() => import('./Troubles.svelte'));
  const metrics = new Lazy(() => import('./Metrics.svelte'));
  const outages = lazyWithTexts(() => import('../../alerts/outages/Outages.svelte'), 'outages');
  $effect(() => phones.follow());
  $effect(() => void troubles.load());
  $effect(() => void outages.load());
  $effect(() => {
    if (!showsPast()) void metrics.load();
  });

  /** The list of phones shows an unblocking at once; the host's report takes some seconds. */
  const server = $derived(
    phones.value?.complete
      ? {
          ...reported,
          service: { ...reported.service, blocked_addresses: blockedAddresses(phones.value.items).length },
        }
      : reported,
  );
  const copied = $derived(copies(server, clock.now));
  const back = $derived(server.service.phones_back);
</script>

<section class="verdict" aria-label={texts.title}>
  <div class="first">
    <strong><Power {server} {alerts} />{server.state === 'stopping' ? '' : '.'}</strong>
    {#if server.wanted === 'running' && !showsPast()}{counts(server.service)}
      <span class="warn">{flaws(server.service)}</span>{/if}
  </div>
  {#if showsPast()}<p class="dim">{texts.noPast}</p>{:else if whyUnknown(server) !== ''}<p class="dim">
      {whyUnknown(server)}
    </p>{/if}
  {#if !showsPast()}<Recent recent={server.service.recent_calls} scope={{ vps: server.id }} />{/if}
  {#if back !== null && !showsPast()}<p class={missingOf(back) > 0 ? 'warn' : 'dim'}>
      {texts.sinceStart}
      {phonesBack(back)}
    </p>{/if}
  <p class={copied.isBad ? 'warn' : 'dim'}>{copied.text}</p>
  {@render children()}
</section>
{#if troubles.Component !== null}<troubles.Component
    {server}
    {alerts}
    phones={phones.value?.items ?? []}
  />{/if}

{#if outages.Component !== null}<outages.Component server={reported.id} isLastDay />{/if}
{#if metrics.Component !== null && !showsPast()}<metrics.Component
    {server}
    failing={phones.value?.failing ?? []}
    {load}
  />{/if}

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
