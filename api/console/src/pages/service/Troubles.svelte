<!-- What is wrong with a server, each with the button that mends it, and its other alerts. -->
<script lang="ts">
  import { loadWords, words } from '../../words';
  import { isHeard } from '../../lib/cluster';
  import type { Alert, Phone } from '../../lib/dto';
  import { shortTime } from '../../lib/format';
  import { escapeInvisible } from '../../lib/text';
  import { addresses } from '../../state/addresses.svelte';
  import { clock } from '../../state/clock.svelte';
  import { hosts } from '../../state/cluster.svelte';
  import { showsPast } from '../../state/past.svelte';
  import { refresh } from '../../state/polled.svelte';
  import { may, mayInOwn } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Item from '../alerts/Item.svelte';
  import type { Vps } from '../compute/dto';
  import { canBeTakenOver } from '../compute/readiness';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import { mayAct } from '../compute/writes';
  import { Later } from '../dashboard/later.svelte';
  import { laterWithTexts } from '../guest/later';
  import { unblock as unblockOwn } from '../protection/unblock';
  import { forms } from '../vps/asked.svelte';
  import { isHeld } from '../vps/servers';
  import { blockedAddresses, causeOf, trunkTroubles } from './verdict';

  /** `alerts`: those that concern the server. */
  const { vps, phones, alerts }: { vps: Vps; phones: readonly Phone[]; alerts: readonly Alert[] } = $props();

  /** The list of phones has the others. */
  const MAX_BLOCKED = 5;
  const say = words.service;
  const refused = $derived(isHeld(vps) ? words.vps.busy : null);
  const blocked = $derived(blockedAddresses(phones).slice(0, MAX_BLOCKED));
  const trunks = $derived(trunkTroubles(vps.service.trunks));
  const isHostDown = $derived(
    !showsPast() && hosts.cluster?.hosts.some((host) => host.id === vps.host.id && !isHeard(host)),
  );
  /** `unreachable` says more about a missing route, which no restart mends. */
  const offNetwork = $derived(vps.off_network === 'not_routed' ? null : vps.off_network);
  /** The kinds of alerts that an item below tells, with more to it. */
  const told = $derived<Record<string, boolean>>({
    'host-inactive': vps.state === 'unknown',
    'server-silent': vps.state === 'not_answering',
    'server-off-network': vps.state === 'off_network' && offNetwork !== null,
    'address-unreachable': vps.unreachable !== null,
    'server-paused': vps.state === 'paused',
    'server-keeps-ending': vps.state === 'keeps_ending' && vps.endings !== null,
    'server-failed': vps.problem !== null && vps.state === 'failed',
    'phones-blocked': blocked.length > 0,
    'trunk-unregistered': trunks.length > 0,
  });

  const isUnblocked = $derived(vps.service.blocked_addresses === 0 && !vps.service.failing.includes('block'));
  const others = $derived(
    alerts.filter(({ kind }) => told[kind] !== true && !(kind === 'phones-blocked' && isUnblocked)),
  );
  const rows = new Later(() => import('../alerts/Rows.svelte'));
  $effect(() => {
    if (others.length > 0) void rows.load();
  });
  const unreachable = laterWithTexts(() => import('../routing/Unreachable.svelte'), 'routing');
  $effect(() => {
    if (vps.unreachable) void unreachable.load();
  });
  const quiet = new Later(() => import('../alerts/Quiet.svelte'));
  $effect(() => {
    if (alerts.length > 0) void quiet.load();
  });

  async function unblock(address: string): Promise<void> {
    if (!may('sip.block')) await loadWords(['own-protection']).then(() => unblockOwn(vps.partition, address));
    else if (await addresses.unblock(address)) await refresh();
  }
</script>

{#snippet silence(kind: string, what: string)}
  {@const own = alerts.filter((alert) => alert.kind === kind)}
  {#if quiet.Component !== null}<quiet.Component alerts={own} {what} />{/if}
{/snippet}

{#if Object.values(told).includes(true)}
  <ul>
    {#if told['host-inactive']}
      {@const what = (isHostDown ? say.hostDown : say.hostSilent)(vps.host.name)}
      {@const { host, site, taken_at: at } = vps.recovery ?? { host: null, site: null, taken_at: null }}
      <Item
        severity="critical"
        {what}
        advice={vps.shared_with?.length
          ? words.vps.shared.canGoOn
          : host && at
            ? say.canGoOn(host.name, shortTime(at, clock.now))
            : site
              ? say.siteCanGoOn(site)
              : say.cannotGoOn}
      >
        {#if vps.failover?.reason}<p><strong>{say.failoverHeld}</strong> {say.holds[vps.failover.reason]}</p>
        {:else if vps.failover && vps.fence === 'gateway'}<p>{say.failsOverIfSilent}</p>
        {:else if vps.failover}<p>
            {say.failsOver(vps.failover.not_before && shortTime(vps.failover.not_before, clock.now))}
          </p>{/if}
        {#snippet actions()}
          {#if !canBeTakenOver(vps)}<a class="button" href="/servers/{vps.id}?part=recovery">
              {say.toBackups}
            </a>
          {:else if mayAct('vps.takeover')}<Act
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'takeover', servers: [vps] })}
            >
              {words.vps.takeOver}
            </Act>{/if}
          {@render silence('host-inactive', what)}
        {/snippet}
      </Item>
    {/if}
    {#if unreachable.Component !== null}<unreachable.Component {vps} {silence} />{/if}
    {#if told['server-silent']}
      <Item
        severity="critical"
        what={say.silent}
        advice="{say.silentMore} {vps.restart_when_silent ? say.restartsItself : ''}"
      >
        {#snippet actions()}
          {#if mayAct('vps.operate')}<Act
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'restart', vps })}
            >
              {words.vps.restart}
            </Act>{/if}
          {@render silence('server-silent', say.silent)}
        {/snippet}
      </Item>
    {/if}
    {#if told['server-off-network'] && offNetwork !== null}
      {@const { what, advice } = say.offNetwork[offNetwork]}
      {@const isOfHost = vps.off_network === 'lease_ended' || vps.off_network === 'uplink_down'}
      <Item severity="critical" {what} {advice}>
        {#if vps.failover?.reason}<p>
            <strong>{say.failoverHeld}</strong>
            {say.holds[vps.failover.reason]}
          </p>{/if}
        {#snippet actions()}
          {#if vps.off_network === 'uplink_down' && mayAct('vps.takeover')}<Act
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'move', vps })}
            >
              {words.vps.move}
            </Act>
          {:else if isOfHost && canBeTakenOver(vps) && mayAct('vps.takeover')}<Act
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'takeover', servers: [vps] })}
            >
              {words.vps.takeOver}
            </Act>
          {:else if !isOfHost && mayAct('vps.operate')}<Act
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'restart', vps })}
            >
              {words.vps.restart}
            </Act>{/if}
          {@render silence('server-off-network', what)}
        {/snippet}
      </Item>
    {/if}
    {#if told['server-paused']}
      <Item severity="critical" what={say.paused} advice={say.pausedMore(vps.pool)}>
        {#if vps.problem !== null}<p class="dim small"><Reason {...reasonOf(vps.problem)} /></p>{/if}
        {#snippet actions()}
          {#if may('host.read')}<a class="button main" href="/storage?host={vps.host.id}">
              {say.toPool}
            </a>{/if}
          {@render silence('server-paused', say.paused)}
        {/snippet}
      </Item>
    {/if}
    {#if told['server-keeps-ending'] && vps.endings !== null}
      {@const { count, cause_code: code, at, last_output: lines } = vps.endings}
      {@const what = say.keepsEnding(count, shortTime(at, clock.now))}
      <Item severity="critical" {what} advice={say.cause(causeOf(vps.endings))}>
        {#if lines.length > 0}<figure>
            <figcaption class="dim small">{say.lastOutput}</figcaption>
            <pre class="mono">{lines.map(escapeInvisible).join('\n')}</pre>
          </figure>{/if}
        {#snippet actions()}
          {#if code === 'out_of_memory' && mayAct('vps.edit')}<Act
              kind="main"
              {refused}
              onclick={() => (forms.open = { form: 'edit', vps })}
            >
              {say.moreMemory}
            </Act>{/if}
          {#if mayAct('vps.enter')}<a class="button" href="/servers/{vps.id}?part=output">
              {say.allOutput}
            </a>{/if}
          {@render silence('server-keeps-ending', what)}
        {/snippet}
      </Item>
    {/if}
    {#if told['server-failed'] && vps.problem !== null}
      {@const what = words.alerts.kinds['server-failed'][0](vps.name, 1)}
      <Item severity="critical" {what} advice="">
        <p><Reason {...reasonOf(vps.problem)} /></p>
        {#snippet actions()}{@render silence('server-failed', what)}{/snippet}
      </Item>
    {/if}
    {#each blocked as [address, n] (address)}
      <Item
        severity="critical"
        what={say.blockedAt(address, n)}
        advice="{say.blockedMore} {may('sip.read') || mayInOwn('sip.block') ? '' : say.askProvider}"
      >
        {#snippet actions()}
          {#if mayInOwn('sip.read')}<a
              class="button"
              href={may('sip.read') ? `/ip/${address}` : `/protection?partition=${vps.partition}`}
            >
              {say.why}
            </a>{/if}
          {#if mayInOwn('sip.block')}<Act
              kind="main"
              label={words.blocks.unblockNamed(address)}
              onclick={() => unblock(address)}
            >
              {words.blocks.unblock}
            </Act>{/if}
          {@render silence('phones-blocked', say.blockedAt(address, n))}
        {/snippet}
      </Item>
    {/each}
    {#each trunks as { what, advice }, place (place)}
      <Item severity="critical" {what} {advice}>
        {#snippet actions()}{@render silence('trunk-unregistered', what)}{/snippet}
      </Item>
    {/each}
  </ul>
{/if}
{#if vps.problem !== null && vps.state !== 'failed' && vps.state !== 'paused'}<p class="problem">
    <Reason {...reasonOf(vps.problem)} />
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
