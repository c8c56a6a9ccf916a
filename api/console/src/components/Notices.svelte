<!-- Notices about the cluster that limit what the page can show or do. -->
<script lang="ts">
  import { words } from '../words';
  import { hostNotices, type HostNotice } from '../lib/cluster';
  import { timeOfDay } from '../lib/format';
  import { sentence } from '../lib/text';
  import { hosts } from '../state/cluster.svelte';
  import { live } from '../state/live.svelte';
  import { route } from '../state/route.svelte';
  import { isProvider, may, mayInOwn, sessions } from '../state/session.svelte';
  import { silence } from '../state/silence.svelte';
  import { lazyWithTexts } from '../pages/servers/guest/lazy';
  import HostText from './HostText.svelte';
  import LicenseNotices from './LicenseNotices.svelte';
  import Notice from './Notice.svelte';

  /** These pages already show the notices among their alerts. */
  const hasAlerts = $derived(/^\/(?:$|alerts$)/.test(route.path));
  const notices = $derived(hasAlerts ? [] : hostNotices(hosts.cluster?.hosts ?? []));
  const list = new Intl.ListFormat(words.locale);
  const ownAddress = lazyWithTexts(
    () => import('../pages/customers/protection/OwnAddress.svelte'),
    'own-protection',
  );
  const isCustomer = $derived(!isProvider() && mayInOwn('sip.read'));
  $effect(() => {
    if (isCustomer) void ownAddress.load();
  });
  const tally = lazyWithTexts(() => import('../pages/alerts/Tally.svelte'), 'alerts');
  const hasTally = $derived(may('vps.read') && notices.some(({ kind }) => kind === 'silent'));
  $effect(() => {
    if (hasTally) void tally.load();
  });

  function names(notice: HostNotice): string {
    return list.format(notice.hosts.map((host) => host.name));
  }
</script>

<div role="status">
  {#if live.status === 'lost'}
    {#if silence.since === null}<Notice tone="bad">
        <span>
          {live.heardAt === null ? words.live.staleNever : words.live.stale(timeOfDay(live.heardAt))}
        </span>
      </Notice>{/if}
  {:else if hosts.cluster?.removed}
    <Notice tone="bad">
      <strong>{words.cluster.removed}</strong> <span>{words.cluster.removedHelp}</span>
    </Notice>
  {:else if hosts.cluster !== null && hosts.cluster.leader === null}
    <Notice tone="bad">
      <strong>{words.cluster.noLeader}</strong> <span>{words.cluster.noLeaderHelp}</span>
    </Notice>
  {/if}
  {#if hosts.cluster !== null && hosts.cluster.diverged.length > 0}
    <Notice tone="bad">
      <strong>{words.cluster.diverged(list.format(hosts.cluster.diverged))}</strong>
      <span>{words.cluster.divergedHelp}</span>
    </Notice>
  {/if}
  {#if sessions.me?.user === null && !sessions.me.has_administrator && may('user.edit') && ['/', '/users', '/account'].includes(route.path)}
    <Notice tone="plain">
      <span>{words.account.noAdministrator}</span>
      <a href="/users?add=administrator">{words.account.addAdministrator}</a>
    </Notice>
  {/if}
  {#if isCustomer && ownAddress.Component !== null}<ownAddress.Component />{/if}
  {#if live.outdated}
    <Notice tone="plain">
      <span>{words.live.newVersion}</span>
      <button type="button" class="button small" onclick={() => location.reload()}>
        {words.live.reload}
      </button>
    </Notice>
  {/if}
  {#if live.paused}
    <Notice tone="plain">
      <span>{words.live.pausedNote}</span>
      <button type="button" class="button small" onclick={() => (live.paused = false)}>
        {words.live.resume}
      </button>
    </Notice>
  {/if}
  {#each notices as notice (notice.kind + notice.hosts[0]?.id)}
    {#if notice.kind === 'silent'}
      <Notice tone="bad">
        <strong>{words.cluster.silent(names(notice), notice.hosts.length)}</strong>
        {#if hasTally && tally.Component !== null}<tally.Component
            hosts={notice.hosts.map(({ id }) => id)}
          />{/if}
        <span>{words.cluster.silentHelp}</span>
        {#if may('vps.read') && route.path !== '/servers'}
          {#each notice.hosts as { id, name } (id)}<a href="/servers?host={id}">
              {words.cluster.itsServers(name)}
            </a>{/each}
        {/if}
      </Notice>
    {:else if notice.kind === 'failing'}
      <Notice tone="bad">
        <strong>{words.cluster.failingNow(names(notice))}</strong>
        <span>
          {#if notice.reason === null}{words.cluster.failingNoReason}{:else}<HostText
              text={sentence(notice.reason)}
            />{/if}
        </span>
        <span>{words.cluster.failingHelp}</span>
      </Notice>
    {:else}
      <Notice tone="warn">
        <strong>{words.cluster.watching(names(notice), notice.hosts.length)}</strong>
        <span>
          {#if notice.reason === null}{words.cluster.watchingNoReason}{:else}<HostText
              text={sentence(notice.reason)}
            />{/if}
        </span>
        <span>{words.cluster.watchingHelp}</span>
      </Notice>
    {/if}
  {/each}
  {#if may('host.read')}<LicenseNotices />{/if}
</div>
