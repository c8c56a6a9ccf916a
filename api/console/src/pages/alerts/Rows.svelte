<!-- Open alerts, each with the way to mend it. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Alert } from '../../lib/dto';
  import { shortTime } from '../../lib/format';
  import { forPage } from '../../lib/host-sentence';
  import { escapeInvisible } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import { lazyWithTexts } from '../servers/guest/lazy';
  import { hasFates } from './affected';
  import Affected from './Affected.svelte';
  import Dismiss from './Dismiss.svelte';
  import Item from './Item.svelte';
  import { DETAILED, detailOf, isMendedByTakeover, linkOf, nameOf, rowsOf, type Row } from './rows';
  import AllowCalls from './AllowCalls.svelte';
  import Silence from './Silence.svelte';
  import StopFraud from './StopFraud.svelte';

  interface Props {
    alerts: readonly Alert[];
    /** Further rows fold, unless they are critical, so that the rest of the page stays in sight. */
    max?: number;
    /** Shows the host's own words only on request, as other languages than English always do. */
    isBrief?: boolean;
  }

  const { alerts, max = 4, isBrief = false }: Props = $props();

  const texts = words.alerts;
  const rows = $derived(rowsOf(alerts));
  let isFormOpen = $state(false);
  const hasDetails = $derived(isFormOpen || (!isBrief && words.original === ''));
  const shown = $derived(
    Math.max(
      max,
      rows.filter(({ alerts: [first] }) => first.severity === 'critical' && first.silenced_until === null)
        .length,
    ),
  );
  const offersTakeover = (alert: Alert) =>
    route.at === null && isMendedByTakeover(alert) && may('vps.takeover') && may('host.read');
  const takeover = lazyWithTexts(() => import('../failover/HostTakeover.svelte'), ['compute', 'failover']);
  $effect(() => {
    if (alerts.some(offersTakeover)) void takeover.load();
  });
</script>

{#snippet item({ alerts, headline, advice, link, affected }: Row)}
  {@const [first] = alerts}
  {@const isFated = hasFates(first)}
  {#snippet details()}
    <div class:line={!hasDetails}>
      {#each alerts.slice(0, DETAILED) as alert, index (alert.id)}
        {@const alertLink = linkOf([alert])}
        {@const detail = detailOf(alert)}
        <p class="dim small">
          {#if alertLink !== null && alertLink.href !== link?.href}<a href={alertLink.href}>
              {nameOf(alert)}
            </a>{/if}
          {#if alert.partition !== null && alert.partition !== 'system' && ['/', '/alerts'].includes(route.path) && (hasDetails || alerts.length === 1)}<a
              href="/servers?customer={encodeURIComponent(alert.partition)}"
            >
              {texts.customer(escapeInvisible(alert.affected[0]?.partition_display_name ?? alert.partition))}
            </a>{/if}
          {#if isFated && affected.some(({ fate }) => fate !== 'moved')}{advice}{/if}
          {#if detail !== null && hasDetails}<bdi lang="en">
              {escapeInvisible(forPage(detail, clock.now))}
            </bdi>{/if}
          {#if alert.since !== null && (hasDetails || index === 0 || alertLink?.href !== link?.href)}<time
              class="nowrap"
              datetime={alert.since}
            >
              ({texts.since(shortTime(alert.since, clock.now))})
            </time>{/if}
        </p>
      {/each}
    </div>
  {/snippet}
  {#snippet table()}
    {#if isFated}{@render details()}{/if}
    <Affected {affected} />
  {/snippet}
  <Item
    severity={first.severity}
    isSilenced={first.silenced_until !== null}
    {headline}
    advice={isFated ? '' : advice}
    below={affected.length > 0 ? table : undefined}
  >
    {#if !isFated}{@render details()}{/if}
    {#snippet actions()}
      {#if takeover.Component !== null && offersTakeover(first)}<takeover.Component
          host={first.subject}
        />{/if}
      <StopFraud {alerts} {headline} />
      <AllowCalls {alerts} {headline} />
      {#if link !== null && link.href !== route.path}<a class="button small" href={link.href}>
          {link.text}
        </a>{/if}
      <Dismiss {alerts} {headline} />
      <Silence {alerts} {headline} />
    {/snippet}
  </Item>
{/snippet}

{#if rows.length > 0}<ul aria-label={texts.list}>
    {#each rows.slice(0, shown) as row (row.key)}{@render item(row)}{/each}
  </ul>{/if}
{#if rows.length > shown}
  <details>
    <summary>{texts.more(rows.length - shown)}</summary>
    <ul>
      {#each rows.slice(shown) as row (row.key)}{@render item(row)}{/each}
    </ul>
  </details>
{/if}
{#if !hasDetails && alerts.some((alert) => detailOf(alert) !== null)}
  <button type="button" class="link small" onclick={() => (isFormOpen = true)}>{texts.details}</button>
{/if}

<style>
  .line {
    display: flex;
    flex-wrap: wrap;
    column-gap: 12px;
  }

  ul {
    margin-bottom: 8px;
  }

  summary {
    width: fit-content;
    padding-block: 4px;
    color: var(--accent);
    cursor: pointer;
  }

  .small a {
    display: inline-block;
    min-width: 24px;
    margin-inline-end: 4px;
    padding-block: 4px;
  }
</style>
