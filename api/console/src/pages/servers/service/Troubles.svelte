<!-- What is wrong with a server, each with the button that mends it, and its other alerts. -->
<script lang="ts">
  import { loadWords, words } from '../../../words';
  import { isResponding } from '../../../lib/cluster';
  import type { Alert, Phone } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { escapeInvisible } from '../../../lib/text';
  import { addresses } from '../../../state/addresses.svelte';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { showsPast } from '../../../state/past.svelte';
  import { refresh } from '../../../state/polled.svelte';
  import { may, mayInOwn } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Item from '../../alerts/Item.svelte';
  import type { Server } from '../../compute/dto';
  import { canBeTakenOver } from '../../compute/readiness';
  import { reasonOf } from '../../compute/reason';
  import Reason from '../../compute/Reason.svelte';
  import { mayAct } from '../../compute/writes';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import { lazyWithTexts } from '../guest/lazy';
  import { unblock as unblockOwn } from '../../customers/protection/unblock';
  import { forms } from '../open-form.svelte';
  import { isHeld } from '../servers';
  import { blockedAddresses, causeOf, trunkTroubles } from './verdict';

  /** `alerts` are those that concern the server. */
  const { server, phones, alerts }: { server: Server; phones: readonly Phone[]; alerts: readonly Alert[] } =
    $props();

  /** Further blocked addresses appear only in the list of phones. */
  const MAX_BLOCKED = 5;
  const texts = words.service;
  const refused = $derived(isHeld(server) ? words.servers.busy : null);
  const blocked = $derived(blockedAddresses(phones).slice(0, MAX_BLOCKED));
  const trunks = $derived(trunkTroubles(server.service.trunks));
  const isHostDown = $derived(
    !showsPast() && hosts.cluster?.hosts.some((host) => host.id === server.host.id && !isResponding(host)),
  );
  /** `unreachable` says more about a missing route, which no restart mends. */
  const offNetwork = $derived(server.off_network === 'not_routed' ? null : server.off_network);
  /** The kinds of alerts for which an item below gives more detail. */
  const hasOwnItem = $derived<Record<string, boolean>>({
    'host-inactive': server.state === 'unknown',
    'server-silent': server.state === 'not_answering',
    'server-off-network': server.state === 'off_network' && offNetwork !== null,
    'address-unreachable': server.unreachable !== null,
    'server-paused': server.state === 'paused',
    'server-keeps-ending': server.state === 'keeps_ending' && server.endings !== null,
    'server-failed': server.problem !== null && server.state === 'failed',
    'phones-blocked': blocked.length > 0,
    'trunk-unregistered': trunks.length > 0,
  });

  const isUnblocked = $derived(
    server.service.blocked_addresses === 0 && !server.service.failing.includes('block'),
  );
  const others = $derived(
    alerts.filter(({ kind }) => hasOwnItem[kind] !== true && !(kind === 'phones-blocked' && isUnblocked)),
  );
  const rows = new Lazy(() => import('../../alerts/Rows.svelte'));
  $effect(() => {
    if (others.length > 0) void rows.load();
  });
  const unreachable = lazyWithTexts(() => import('../../networks/routing/Unreachable.svelte'), 'routing');
  $effect(() => {
    if (server.unreachable) void unreachable.load();
  });
  const quiet = new Lazy(() => import('../../alerts/Quiet.svelte'));
  $effect(() => {
    if (alerts.length > 0) void quiet.load();
  });

  async function unblock(address: string): Promise<void> {
    if (!may('sip.block'))
      await loadWords(['own-protection']).then(() => unblockOwn(server.partition, address));
    else if (await addresses.unblock(address)) await refresh();
  }
</script>

{#snippet silence(kind: string, headline: string)}
  {@const ofKind = alerts.filter((alert) => alert.kind === kind)}
  {#if quiet.Component !== null}<quiet.Component alerts={ofKind} {headline} />{/if}
{/snippet}

{#if Object.values(hasOwnItem).includes(true)}
  <ul>
    {#if hasOwnItem['host-inactive']}
      {@const headline = (isHostDown ? texts.hostDown : texts.hostSilent)(server.host.name)}
      {@const { host, site, taken_at: at } = server.recovery ?? { host: null, site: null, taken_at: null }}
      <Item
        severity="critical"
        {headline}
        advice={server.shared_with?.length
          ? words.servers.shared.canGoOn
          : host && at
            ? texts.canGoOn(host.name, shortTime(at, clock.now))
            : site
              ? texts.siteCanGoOn(site)
              : texts.cannotGoOn}
      >
        {#if server.failover?.reason}<p>
            <strong>{texts.failoverHeld}</strong>
            {texts.holds[server.failover.reason]}
          </p>
        {:else if server.failover && server.fence === 'gateway'}<p>{texts.failsOverIfSilent}</p>
        {:else if server.failover}<p>
            {texts.failsOver(server.failover.not_before && shortTime(server.failover.not_before, clock.now))}
          </p>{/if}
        {#snippet actions()}
          {#if !canBeTakenOver(server)}<a class="button" href="/servers/{server.id}?part=recovery">
              {texts.toBackups}
            </a>
          {:else if mayAct('vps.takeover')}<ActionButton
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'takeover', servers: [server] })}
            >
              {words.servers.takeOver}
            </ActionButton>{/if}
          {@render silence('host-inactive', headline)}
        {/snippet}
      </Item>
    {/if}
    {#if unreachable.Component !== null}<unreachable.Component {server} {silence} />{/if}
    {#if hasOwnItem['server-silent']}
      <Item
        severity="critical"
        headline={texts.silent}
        advice="{texts.silentHelp} {server.restart_when_silent ? texts.restartsItself : ''}"
      >
        {#snippet actions()}
          {#if mayAct('vps.operate')}<ActionButton
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'restart', server })}
            >
              {words.servers.restart}
            </ActionButton>{/if}
          {@render silence('server-silent', texts.silent)}
        {/snippet}
      </Item>
    {/if}
    {#if hasOwnItem['server-off-network'] && offNetwork !== null}
      {@const { headline, advice } = texts.offNetwork[offNetwork]}
      {@const isOfHost = server.off_network === 'lease_ended' || server.off_network === 'uplink_down'}
      <Item severity="critical" {headline} {advice}>
        {#if server.failover?.reason}<p>
            <strong>{texts.failoverHeld}</strong>
            {texts.holds[server.failover.reason]}
          </p>{/if}
        {#snippet actions()}
          {#if server.off_network === 'uplink_down' && mayAct('vps.takeover')}<ActionButton
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'move', server })}
            >
              {words.servers.move}
            </ActionButton>
          {:else if isOfHost && canBeTakenOver(server) && mayAct('vps.takeover')}<ActionButton
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'takeover', servers: [server] })}
            >
              {words.servers.takeOver}
            </ActionButton>
          {:else if !isOfHost && mayAct('vps.operate')}<ActionButton
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'restart', server })}
            >
              {words.servers.restart}
            </ActionButton>{/if}
          {@render silence('server-off-network', headline)}
        {/snippet}
      </Item>
    {/if}
    {#if hasOwnItem['server-paused']}
      <Item severity="critical" headline={texts.paused} advice={texts.pausedHelp(server.pool)}>
        {#if server.problem !== null}<p class="dim small"><Reason {...reasonOf(server.problem)} /></p>{/if}
        {#snippet actions()}
          {#if may('host.read')}<a class="button main" href="/storage?host={server.host.id}">
              {texts.toPool}
            </a>{/if}
          {@render silence('server-paused', texts.paused)}
        {/snippet}
      </Item>
    {/if}
    {#if hasOwnItem['server-keeps-ending'] && server.endings !== null}
      {@const { count, cause_code: code, at, last_output: lines } = server.endings}
      {@const headline = texts.keepsEnding(count, shortTime(at, clock.now))}
      <Item severity="critical" {headline} advice={texts.cause(causeOf(server.endings))}>
        {#if lines.length > 0}<figure>
            <figcaption class="dim small">{texts.lastOutput}</figcaption>
            <pre class="mono">{lines.map(escapeInvisible).join('\n')}</pre>
          </figure>{/if}
        {#snippet actions()}
          {#if code === 'out_of_memory' && mayAct('vps.edit')}<ActionButton
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'edit', server })}
            >
              {texts.moreMemory}
            </ActionButton>{/if}
          {#if mayAct('vps.enter')}<a class="button" href="/servers/{server.id}?part=output">
              {texts.allOutput}
            </a>{/if}
          {@render silence('server-keeps-ending', headline)}
        {/snippet}
      </Item>
    {/if}
    {#if hasOwnItem['server-failed'] && server.problem !== null}
      {@const headline = words.alerts.kinds['server-failed'][0](server.name, 1)}
      <Item severity="critical" {headline} advice="">
        <p><Reason {...reasonOf(server.problem)} /></p>
        {#snippet actions()}{@render silence('server-failed', headline)}{/snippet}
      </Item>
    {/if}
    {#each blocked as [address, n] (address)}
      <Item
        severity="critical"
        headline={texts.blockedAt(address, n)}
        advice="{texts.blockedHelp} {may('sip.read') || mayInOwn('sip.block') ? '' : texts.askProvider}"
      >
        {#snippet actions()}
          {#if mayInOwn('sip.read')}<a
              class="button"
              href={may('sip.read') ? `/ip/${address}` : `/protection?partition=${server.partition}`}
            >
              {texts.why}
            </a>{/if}
          {#if mayInOwn('sip.block')}<ActionButton
              kind="main"
              label={words.blocks.unblockNamed(address)}
              onclick={() => unblock(address)}
            >
              {words.blocks.unblock}
            </ActionButton>{/if}
          {@render silence('phones-blocked', texts.blockedAt(address, n))}
        {/snippet}
      </Item>
    {/each}
    {#each trunks as { headline, advice }, index (index)}
      <Item severity="critical" {headline} {advice}>
        {#snippet actions()}{@render silence('trunk-unregistered', headline)}{/snippet}
      </Item>
    {/each}
  </ul>
{/if}
{#if server.problem !== null && server.state !== 'failed' && server.state !== 'paused'}<p class="problem">
    <Reason {...reasonOf(server.problem)} />
  </p>{/if}
{#if rows.Component !== null}<rows.Component alerts={others} isBrief />{/if}

<style>
  figure {
    margin-top: 4px;
  }

  pre {
    margin: 0;
    white-space: pre-wrap;
  }

  .problem {
    padding-block: 8px;
    color: var(--bad);
    overflow-wrap: anywhere;
  }
</style>
