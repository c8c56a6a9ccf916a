<!-- A host: what its firewall really does, its sensor, its versions; it opens in place for the rest. -->
<script lang="ts">
  import ChevronRight from '@lucide/svelte/icons/chevron-right';
  import { words } from '../../words';
  import type { Host } from '../../lib/dto';
  import { shortTime } from '../../lib/format';
  import { visible } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import { hosts } from '../../state/cluster.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import When from '../../components/When.svelte';
  import { setMode } from './actions';
  import HostDetails from './HostDetails.svelte';
  import { attacksLink, daysSince, doing, unprotected, type Doing } from './hosts';

  const { host, older, open }: { host: Host; older: boolean; open: boolean } = $props();

  const say = words.hosts;
  const COLUMNS = 8;
  /** Address blocks move between countries: an older database misplaces many. */
  const OLD_DAYS = 60;
  const DOES: Record<Doing, string> = {
    silent: words.cluster.noAnswer,
    excluded: say.excluded,
    enforcing: words.cluster.blocking,
    'watch-only': words.cluster.watchOnly,
    failing: words.cluster.failing,
    unknown: words.cluster.unknownFirewall,
  };

  const does = $derived(doing(host));
  const heard = $derived(does !== 'silent');
  const why = $derived.by(() => {
    if (!heard || does === 'enforcing') return '';
    return host.excluded ? say.excludedBy(visible(host.excluded.by)) : visible(host.firewall.reason);
  });
  const lease = $derived(host.long_lease_until);
  const failed = $derived(unprotected(host.protection));
  const built = $derived(host.geo?.built_at ?? null);
  const days = $derived(built === null ? 0 : daysSince(built, clock.now));
</script>

<tr class:open>
  <th scope="row" class="first">
    <button
      type="button"
      class="name"
      aria-expanded={open}
      aria-label={say.details(host.name)}
      onclick={() => route.filter({ open: open ? null : host.id })}
    >
      <ChevronRight size={14} strokeWidth={2} /><span class="mono">{host.name}</span>
    </button>
    <span class="under dim small mono">{host.address?.replace(/:\d+$/, '') ?? ''}</span>
    {#if host.draining || lease !== null}
      <div class="badges small">
        {#if host.draining}<span>{say.draining}</span>{/if}
        {#if lease !== null}<span>
            {say.stoppedInOrder}, {say.leaseUntil(shortTime(lease, clock.now))}
          </span>{/if}
      </div>
    {/if}
  </th>
  <td class="wide firewall" data-does={does}>
    <span class="does">{DOES[does]}</span>
    {#if why !== ''}<span class="why dim small" title={why}>{why}</span>{/if}
    {#if failed.length > 0}<span class="bad small">{say.unprotected(failed.length)}</span>{/if}
  </td>
  <td class="figures" data-label={say.sensor}>
    {#if heard && host.sensor !== null}
      {say.packets(host.sensor.packets)}
      <span class="under dim small">
        {say.sip(host.sensor.sip_messages)},
        <span class:bad={host.sensor.dropped > 0} title={say.lostTitle}>{say.lost(host.sensor.dropped)}</span>
      </span>
    {:else}–{/if}
  </td>
  <td class="figures" data-label={say.delay} title={say.delayTitle}>
    {#if heard && host.drop_delay !== null}
      {say.milliseconds(host.drop_delay.p50_us)}
      <span class="under dim small nowrap">{say.atMost(say.milliseconds(host.drop_delay.p99_us))}</span>
    {:else if heard}<span class="dim" title={say.noDelayTitle}>{say.noDelay}</span>
    {:else}–{/if}
  </td>
  <td data-label={say.countries} title={host.geo?.problem === '' ? undefined : host.geo?.problem}>
    {#if !heard || host.geo === null}–
    {:else if built === null}<span class="warn">{say.noCountries}</span>
    {:else}<span class:warn={days > OLD_DAYS || host.geo.problem !== ''}>{say.days(days)}</span>{/if}
  </td>
  <td data-label={say.version}>
    {#if host.version === ''}–{:else}
      <span class="nowrap">{host.version}</span>
      {#if older}<span class="under warn small nowrap">{say.outdated}</span>{:else}<span
          class="under dim small kernel"
          title={host.kernel}
        >
          {host.kernel}
        </span>{/if}
    {/if}
  </td>
  <td data-label={say.heard}>
    {#if host.unknown_since !== null}<When at={host.unknown_since} stacked />{:else if heard}{words.time
        .justNow}{:else}–{/if}
  </td>
  <td class="act">
    {#if may('sip.read')}<a
        class="button small"
        href={attacksLink(host)}
        aria-label={say.attacksOf(host.name)}
      >
        {say.attacks}
      </a>{/if}
    {#if may('host.edit')}
      {#if host.excluded}
        <button
          type="button"
          class="button small"
          aria-label={say.includeNamed(host.name)}
          aria-disabled={hosts.writesRefused !== null}
          title={hosts.writesRefused}
          onclick={() => setMode(host, 'block')}
        >
          {say.include}
        </button>
      {:else}
        <button
          type="button"
          class="button small"
          aria-label={say.excludeNamed(host.name)}
          aria-disabled={hosts.writesRefused !== null}
          title={hosts.writesRefused ?? say.excludeTitle}
          onclick={() => setMode(host, 'watch')}
        >
          {say.exclude}
        </button>
      {/if}
    {/if}
  </td>
</tr>
{#if open}
  <tr class="details"><td colspan={COLUMNS} class="wide"><HostDetails {host} /></td></tr>
{/if}

<style>
  .name {
    display: inline-flex;
    align-items: center;
    gap: 6px;
    min-height: 24px;
    padding: 0;
    border: 0;
    background: none;
    color: inherit;
    font-weight: 600;
  }

  .name:hover {
    color: var(--accent);
  }

  .name :global(svg) {
    color: var(--dim);
    transition: transform 150ms;
  }

  .open .name :global(svg) {
    transform: rotate(90deg);
  }

  .under {
    display: block;
  }

  th .under {
    padding-inline-start: 20px;
  }

  .badges {
    display: flex;
    flex-wrap: wrap;
    gap: 4px;
    padding: 4px 0 0 20px;
  }

  .badges span {
    padding: 0 6px;
    border: 1px solid var(--warn);
    border-radius: var(--round);
    color: var(--warn-text);
  }

  .kernel,
  .why {
    display: block;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .kernel {
    max-width: 12ch;
  }

  .firewall {
    max-width: 260px;
  }

  .does {
    font-weight: 600;
    color: var(--ink);
  }

  [data-does='enforcing'] .does {
    color: var(--good);
  }

  [data-does='excluded'] .does,
  [data-does='watch-only'] .does,
  .warn {
    color: var(--warn-text);
  }

  [data-does='silent'] .does,
  [data-does='failing'] .does,
  .bad {
    color: var(--bad);
  }

  .details td {
    padding: 4px 0 24px 20px;
    border-top: 0;
  }

  .details:hover {
    background: none;
  }

  @media (max-width: 720px) {
    .under,
    .why {
      display: inline;
      white-space: normal;
    }

    .details {
      border-top: 0;
    }

    .details td {
      padding-inline-start: 0;
    }
  }
</style>
