<!-- A host's page: its alerts, its servers, its load over time, and its protection. -->
<script lang="ts">
  import { words } from '../../../words';
  import { isResponding } from '../../../lib/cluster';
  import type { Page } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { hosts } from '../../../state/cluster.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import { may } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Loading from '../../../components/Loading.svelte';
  import MoreMenu from '../../../components/MoreMenu.svelte';
  import Section from '../../../components/Section.svelte';
  import { openAlerts } from '../../alerts/open';
  import { lazyWithTexts } from '../../servers/guest/lazy';
  import { remove } from './actions';
  import Bar from './Bar.svelte';
  import Exclude from './Exclude.svelte';
  import HostDetails from './HostDetails.svelte';
  import { attacksLink } from './hosts';
  import IfHostFails from './IfHostFails.svelte';
  import PastHosts from './PastHosts.svelte';
  import SelfTest from './SelfTest.svelte';
  import ServerCounts from './ServerCounts.svelte';
  import Status from './Status.svelte';
  import { MEASURES, type Usage } from './usage';

  const texts = words.hosts;
  /** The last id is kept, so that the page stays as it is until the next one is loaded. */
  let last = '';
  const wanted = $derived.by(() => (last = /^\/hosts\/(.+)/.exec(route.path)?.[1] ?? last));
  const allHosts = $derived(hosts.cluster?.hosts ?? []);
  const host = $derived(
    allHosts.find(({ id }) => id === wanted) ?? allHosts.find(({ name }) => name === wanted),
  );
  const isNow = $derived(route.at === null);
  const usages = new Polled<Page<Usage>>(() => (isNow ? '/host-usage' : null));
  const open = openAlerts(() => (host === undefined ? null : { host: host.id }));
  $effect(() => usages.follow());
  $effect(() => open.follow());

  const usage = $derived(usages.value?.items.find((item) => item.host.id === host?.id));
  /** The frame's banner already reports a host that is down. */
  const alerts = $derived(
    (open.value ?? []).filter(
      ({ kind, severity, subject, host: at }) =>
        kind !== 'host-inactive' &&
        severity !== 'notice' &&
        (subject.type === 'host' ? subject.id === host?.id : subject.type === 'pool' && at?.id === host?.id),
    ),
  );
  const rows = lazyWithTexts(() => import('../../alerts/Rows.svelte'), 'alerts');
  const servers = lazyWithTexts(() => import('../../failover/HostServers.svelte'), ['compute', 'failover']);
  const history = lazyWithTexts(() => import('../../servers/service/History.svelte'), 'service');
  const load = lazyWithTexts(() => import('../../servers/service/HostLoad.svelte'), 'service');
  $effect(() => {
    if (alerts.length > 0) void rows.load();
  });
  $effect(() => {
    if (may('vps.read')) void servers.load();
  });
  $effect(() => void history.load());
  $effect(() => void load.load());
</script>

<PageHeader title={host?.name ?? texts.host} about={isNow ? (host?.address ?? '') : texts.pastNote}>
  {#if host !== undefined && isNow}
    <MoreMenu label={texts.menu(host.name)} inHead>
      <a class="item" href="/storage?host={host.id}">{words.titles.storage}</a>
      {#if may('sip.read')}<a class="item" href={attacksLink(host)}>{texts.attacks}</a>{/if}
      {#if may('log.read')}<a class="item" href="/events?host={host.id}">{texts.events}</a>{/if}
      {#if may('host.edit')}<Exclude {host} class="item" />{/if}
      {#if may('host.members')}<ActionButton
          kind="item"
          refused={isResponding(host) ? texts.removeRefused : null}
          onclick={() => remove(host)}
        >
          {texts.remove}
        </ActionButton>{/if}
    </MoreMenu>
  {/if}
</PageHeader>

{#if !isNow}
  <PastHosts query={host?.name ?? ''} />
{:else if hosts.cluster === null}
  <p aria-busy="true"></p>
{:else if host === undefined}
  <p class="intro">{texts.noSuch(safeText(wanted))} <a href="/hosts">{texts.title}</a></p>
{:else}
  {#if rows.Component !== null}<rows.Component {alerts} isBrief />{/if}
  {#if usages.problem !== null}<Loading resource={usages} />{/if}
  <dl>
    <div>
      <dt>{texts.state}</dt>
      <dd><Status {host} /></dd>
    </div>
    <div>
      <dt>{words.titles.servers}</dt>
      <dd><ServerCounts {usage} /></dd>
    </div>
    <div>
      <dt>{texts.ifItDies}</dt>
      <dd><IfHostFails {usage} /></dd>
    </div>
    {#each MEASURES as measure (measure)}<div>
        <dt>{texts.measures[measure]}</dt>
        <dd><Bar {usage} {measure} /></dd>
      </div>{/each}
  </dl>
  {#if servers.Component !== null}{#key host.id}<servers.Component {host} />{/key}{/if}
  {#if isResponding(host)}
    {#if history.Component !== null}<history.Component id={host.id} kind="hosts" />{/if}
    <Section title={words.titles.protection}>
      <HostDetails {host} />{#key host.id}<SelfTest {host} />{/key}
    </Section>
    {#if load.Component !== null}<Section title={texts.load}><load.Component id={host.id} /></Section>{/if}
  {:else}
    <p class="intro">{texts.silentHelp}</p>
  {/if}
{/if}

<style>
  dl {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(125px, 1fr));
    gap: 16px 24px;
    padding-block: 16px;
    border-bottom: 1px solid var(--line);
  }

  dt {
    color: var(--dim);
    font-size: 12px;
  }
</style>
