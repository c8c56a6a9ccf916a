<!-- Open alerts, each with the way to mend it. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Alert } from '../../lib/dto';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import { laterWithTexts } from '../guest/later';
  import { hasFates } from './affected';
  import Affected from './Affected.svelte';
  import Dismiss from './Dismiss.svelte';
  import HostText from './HostText.svelte';
  import Item from './Item.svelte';
  import { DETAILED, detailOf, isMendedByTakeover, linkOf, nameOf, rowsOf, type Row } from './rows';
  import Silence from './Silence.svelte';

  const { alerts }: { alerts: readonly Alert[] } = $props();

  /** Further rows fold, unless they are critical, so that the rest of the page stays in sight. */
  const SHOWN = 4;
  const say = words.alerts;
  const rows = $derived(rowsOf(alerts));
  /** The rows whose English details the reader has asked for. */
  const asked = $state<Record<string, boolean | undefined>>({});
  const shown = $derived(
    Math.max(
      SHOWN,
      rows.filter(({ alerts: [first] }) => first.severity === 'critical' && first.silenced_until === null)
        .length,
    ),
  );
  const offersTakeover = (alert: Alert) =>
    route.at === null && isMendedByTakeover(alert) && may('vps.takeover') && may('host.read');
  const takeover = laterWithTexts(() => import('../failover/HostTakeover.svelte'), ['compute', 'failover']);
  $effect(() => (alerts.some(offersTakeover) ? void takeover.load() : undefined));
</script>

{#snippet item({ key, alerts, what, advice, link, affected }: Row)}
  {@const [first] = alerts}
  {@const isFated = hasFates(first)}
  {#snippet details()}
    {#each alerts.slice(0, DETAILED) as alert, place (alert.id)}
      {@const own = linkOf([alert])}
      {@const detail = detailOf(alert)}
      <p class="dim small">
        {#if own !== null && own.href !== link?.href}<a href={own.href}>{nameOf(alert)}</a>{/if}
        {#if alert.partition !== null && alert.partition !== 'system' && route.path === '/'}<a
            href="/vps?customer={encodeURIComponent(alert.partition)}"
          >
            {say.customer(alert.partition)}
          </a>{/if}
        {#if isFated}{advice}{/if}
        {#if detail !== null}<HostText text={detail} hasButton={place === 0} bind:isAsked={asked[key]} />{/if}
        {#if alert.since !== null}<time class="nowrap" datetime={alert.since}>
            ({say.since(shortTime(alert.since, clock.now))})
          </time>{/if}
      </p>
    {/each}
  {/snippet}
  {#snippet table()}
    {#if isFated}{@render details()}{/if}
    <Affected {affected} />
  {/snippet}
  <Item
    severity={first.severity}
    isSilenced={first.silenced_until !== null}
    {what}
    advice={isFated ? '' : advice}
    below={affected.length > 0 ? table : undefined}
  >
    {#if !isFated}{@render details()}{/if}
    {#snippet actions()}
      {#if takeover.Component !== null && offersTakeover(first)}<takeover.Component
          host={first.subject}
        />{/if}
      {#if link !== null && link.href !== route.path}<a class="button small" href={link.href}>
          {link.text}
        </a>{/if}
      <Dismiss {alerts} {what} />
      <Silence {alerts} {what} />
    {/snippet}
  </Item>
{/snippet}

{#if rows.length > 0}<ul aria-label={say.list}>
    {#each rows.slice(0, shown) as row (row.key)}{@render item(row)}{/each}
  </ul>{/if}
{#if rows.length > shown}
  <details>
    <summary>{say.more(rows.length - shown)}</summary>
    <ul>
      {#each rows.slice(shown) as row (row.key)}{@render item(row)}{/each}
    </ul>
  </details>
{/if}

<style>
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
