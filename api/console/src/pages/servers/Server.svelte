<!-- One server, by its id or its name. -->
<script lang="ts">
  import { words } from '../../words';
  import { showsPast } from '../../state/past.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { may, mayInOwn, reachesAll } from '../../state/session.svelte';
  import Loading from '../../components/Loading.svelte';
  import Tabs from '../../components/Tabs.svelte';
  import { concerns } from '../alerts/concerns';
  import { openAlerts } from '../alerts/open';
  import Chips from '../compute/Chips.svelte';
  import type { ServerWithUsage } from '../compute/dto';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import Remark from '../compute/Remark.svelte';
  import { mayAct } from '../compute/writes';
  import { Lazy } from '../protection/dashboard/lazy.svelte';
  import { lazyWithTexts } from './guest/lazy';
  import { failoverMark } from './health';
  import { cachedServer } from './cache';
  import OpenForm from './OpenForm.svelte';
  import ServerHead from './ServerHead.svelte';
  import { isAtWork, isHeld } from './servers';
  import { partIn, tabsOf } from './tabs';
  import TrunksOff from './TrunksOff.svelte';

  const texts = words.servers;
  const typed = $derived(/^\/servers\/([^/]+)$/.exec(route.path)?.[1]);
  const polledServer = new Polled<ServerWithUsage>(() => (typed === undefined ? null : `/vps/${typed}`), {
    isBusy: isAtWork,
  });
  const open = openAlerts(() => (typed === undefined ? null : { vps: typed }));
  $effect(() => polledServer.follow());
  $effect(() => open.follow());

  const server = $derived(polledServer.value);
  /** Until the server's own answer comes, the page shows what the list had cached. */
  const shown = $derived(server ?? (polledServer.problem === null ? cachedServer(typed) : null));
  const site = $derived(shown?.taken_over_by ?? shown?.from_site);
  const mayEnter = $derived(mayAct('vps.enter'));
  const alerts = $derived((open.value ?? []).filter((alert) => shown !== null && concerns(alert, shown)));
  const offered = $derived(
    tabsOf({
      attacks: mayInOwn('sip.read'),
      phones: !showsPast(),
      calls: may('calls.read') && !showsPast(),
      screen: mayEnter && shown?.engine === 'qemu',
      terminal: mayEnter,
      output: mayEnter,
    }),
  );
  const part = $derived(partIn(route.params, offered));
  const tabs = $derived(
    offered.map(({ name, parts }) => ({
      text: texts.tabs[name],
      href: `${route.path}?part=${parts[0]}`,
      current: parts.includes(part),
    })),
  );
  const chips = $derived(
    (offered.find(({ parts }) => parts.includes(part))?.parts ?? []).map((name) => ({
      text: name === 'snapshots' && mayEnter ? texts.filesAndSnapshots : texts.parts[name],
      href: `${route.path}?part=${name}`,
      current: name === part,
    })),
  );
  const overview = lazyWithTexts(() => import('./service/Overview.svelte'), ['alerts', 'service']);
  const phones = lazyWithTexts(() => import('./service/Registrations.svelte'), 'service');
  const settings = lazyWithTexts(() => import('./service/Settings.svelte'), 'service');
  const calls = lazyWithTexts(() => import('./calls/Views.svelte'), 'calls');
  const screen = lazyWithTexts(() => import('./guest/Screen.svelte'));
  const terminal = lazyWithTexts(() => import('./guest/Terminal.svelte'));
  const output = lazyWithTexts(() => import('./guest/Output.svelte'));
  const snapshots = lazyWithTexts(() => import('./guest/Snapshots.svelte'));
  const network = lazyWithTexts(() => import('./Network.svelte'), 'routing');
  const unreachable = lazyWithTexts(() => import('../networks/routing/Unreachable.svelte'), 'routing');
  const limits = lazyWithTexts(() => import('./limits/Limits.svelte'), 'limits');
  const recovery = new Lazy(() => import('./Recovery.svelte'));
  const fate = lazyWithTexts(() => import('../failover/safety/Fate.svelte'), 'safety');
  const safety = lazyWithTexts(() => import('../failover/safety/OfServer.svelte'), 'safety');
  const attacks = new Lazy(() => import('./Attacks.svelte'));
  const tasks = lazyWithTexts(() => import('../tasks/Tasks.svelte'), 'tasks');
  const timeline = lazyWithTexts(() => import('../alerts/outages/Timeline.svelte'), ['events', 'outages']);
  const lazyForms: Record<string, { load: () => Promise<void> }> = {
    overview,
    phones,
    settings,
    calls,
    screen,
    terminal,
    output,
    snapshots,
    network,
    limits,
    recovery,
    attacks,
    tasks,
    timeline,
  };
  /**
   * The server whose terminal was opened. Its shell goes on while another tab of that server shows.
   */
  let entered = $state<string | null>(null);

  $effect(() => void lazyForms[part]?.load());
  $effect(() =>
    part === 'overview' ? void fate.load() : part === 'recovery' ? void safety.load() : undefined,
  );
  $effect(() => {
    if (server?.unreachable) void unreachable.load();
  });
  $effect(() => {
    if (server?.task) void tasks.load();
  });
  $effect(() => {
    if (part === 'terminal') entered = server?.id ?? null;
    else if (entered !== typed) entered = null;
  });
  // The address bar gets the id, since a name would lead nowhere after a rename.
  $effect(() => {
    if (server !== null && server.id !== typed) route.replace(`/servers/${server.id}${route.search}`);
  });
</script>

<ServerHead server={shown} {alerts} />

{#if shown === null || polledServer.problem !== null}<Loading resource={polledServer} />{/if}
{#if shown !== null}<Tabs label={shown.name} {tabs} />
  {#if chips.length > 1}<Chips label={texts.ofTab} {chips} />{/if}{/if}
{#if open.problem !== null && polledServer.problem === null}<Loading resource={open} />{/if}
{#if site}
  <Remark tone={shown?.taken_over_by ? 'warn' : 'plain'}>
    {(shown?.taken_over_by ? texts.takenOverBy : texts.takenFrom)(site)}
    {#if may('host.read') && reachesAll()}<a href="/sites/{site}">{texts.toSite(site)}</a>{/if}
  </Remark>
{/if}
{#if shown?.trunks === 'off' || shown?.trunks === 'home'}<TrunksOff server={shown} />{/if}
{#if shown !== null && part === 'overview' && overview.Component !== null}
  {#key shown.id}<overview.Component server={shown} {alerts} load={server?.load}>
      {#if server !== null && fate.Component !== null}<fate.Component {server} />{/if}
    </overview.Component>{/key}
{/if}
{#if server !== null}
  {#if part !== 'overview'}
    {#if unreachable.Component !== null}<unreachable.Component {server} />{/if}
    {#if server.problem !== null}<Remark tone="bad"><Reason {...reasonOf(server.problem)} /></Remark>{/if}
    {#if server.exposure !== null}
      {@const { headline, why } = words.compute.exposures[server.exposure.code]}
      <Remark><strong>{headline(server.name)}</strong> {why}</Remark>
    {/if}
    {#if server.state === 'unknown'}<Remark>
        {texts.unknown(server.host.name)} <strong>{failoverMark(server)}</strong>
      </Remark>{/if}
  {/if}
  {#if part === 'output'}{#if output.Component !== null && server.id === typed}<output.Component
        {server}
      />{/if}
  {:else if part === 'calls'}{#if calls.Component !== null && server.id === typed}<calls.Component
        scope={{ vps: server.id }}
      />{/if}
  {:else if part === 'screen'}{#if screen.Component !== null && server.id === typed}<screen.Component
        {server}
      />{/if}
  {:else if part === 'snapshots'}{#if snapshots.Component !== null}<snapshots.Component
        {server}
        hasFiles={mayEnter}
        refused={isHeld(server) ? texts.busy : null}
      />{/if}
  {:else if part === 'timeline'}{#if timeline.Component !== null}<timeline.Component
        server={server.id}
      />{/if}
  {:else if part === 'network'}{#if network.Component !== null}<network.Component {server} />{/if}
  {:else if part === 'limits'}{#if limits.Component !== null}<limits.Component {server} />{/if}
  {:else if part === 'phones'}{#if phones.Component !== null}<phones.Component {server} />{/if}
  {:else if part === 'settings'}{#if settings.Component !== null}<settings.Component {server} />{/if}
  {:else if part === 'recovery'}{#if safety.Component !== null && recovery.Component !== null}<safety.Component
        {server}
      /><recovery.Component {server} />{/if}
  {:else if part === 'attacks'}{#if attacks.Component !== null}<attacks.Component {server} />{/if}
  {/if}
  {#if mayEnter && entered === typed && terminal.Component !== null}<terminal.Component
      {server}
      isShown={part === 'terminal'}
    />{/if}
  {#if tasks.Component !== null}
    {#if part === 'tasks'}<tasks.Component
        server={server.id}
        per={25}
      />{:else if server.task !== null}<tasks.Component server={server.id} per={3} />{/if}
  {/if}
{:else if polledServer.problem !== null}
  <p><a href="/servers">{texts.toList}</a></p>
{/if}
<OpenForm />
