<!-- One virtual server, by its id or its name. -->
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
  import type { VpsWithUsage } from '../compute/dto';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import Remark from '../compute/Remark.svelte';
  import { mayAct } from '../compute/writes';
  import { Later } from '../dashboard/later.svelte';
  import { laterWithTexts } from '../guest/later';
  import { failoverMark } from './health';
  import { known } from './known';
  import OpenForm from './OpenForm.svelte';
  import ServerHead from './ServerHead.svelte';
  import { isAtWork, isHeld } from './servers';
  import { partIn, tabsOf } from './tabs';
  import TrunksOff from './TrunksOff.svelte';

  const say = words.vps;
  const typed = $derived(/^\/servers\/([^/]+)$/.exec(route.path)?.[1]);
  const server = new Polled<VpsWithUsage>(() => (typed === undefined ? null : `/vps/${typed}`), {
    isBusy: isAtWork,
  });
  const open = openAlerts(() => (typed === undefined ? null : { vps: typed }));
  $effect(() => server.follow());
  $effect(() => open.follow());

  const vps = $derived(server.value);
  /** Until the server's own answer comes, what the list knew of it. */
  const shown = $derived(vps ?? (server.problem === null ? known(typed) : null));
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
      text: say.tabs[name],
      href: `${route.path}?part=${parts[0]}`,
      current: parts.includes(part),
    })),
  );
  const chips = $derived(
    (offered.find(({ parts }) => parts.includes(part))?.parts ?? []).map((name) => ({
      text: name === 'snapshots' && mayEnter ? say.filesAndSnapshots : say.parts[name],
      href: `${route.path}?part=${name}`,
      current: name === part,
    })),
  );
  const overview = laterWithTexts(() => import('../service/Overview.svelte'), ['alerts', 'service']);
  const phones = laterWithTexts(() => import('../service/Registrations.svelte'), 'service');
  const settings = laterWithTexts(() => import('../service/Settings.svelte'), 'service');
  const calls = laterWithTexts(() => import('../calls/Views.svelte'), 'calls');
  const screen = laterWithTexts(() => import('../guest/Screen.svelte'));
  const terminal = laterWithTexts(() => import('../guest/Terminal.svelte'));
  const output = laterWithTexts(() => import('../guest/Output.svelte'));
  const snapshots = laterWithTexts(() => import('../guest/Snapshots.svelte'));
  const network = laterWithTexts(() => import('./Network.svelte'), 'routing');
  const unreachable = laterWithTexts(() => import('../routing/Unreachable.svelte'), 'routing');
  const limits = laterWithTexts(() => import('../limits/Limits.svelte'), 'limits');
  const recovery = new Later(() => import('./Recovery.svelte'));
  const fate = laterWithTexts(() => import('../safety/Fate.svelte'), 'safety');
  const safety = laterWithTexts(() => import('../safety/OfServer.svelte'), 'safety');
  const attacks = new Later(() => import('./Attacks.svelte'));
  const tasks = laterWithTexts(() => import('../compute/Tasks.svelte'), 'tasks');
  const timeline = laterWithTexts(() => import('../outages/Timeline.svelte'), ['events', 'outages']);
  const fetchedLater: Record<string, { load: () => Promise<void> }> = {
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
  /** The server whose terminal was opened. Its shell goes on while another tab of that server shows. */
  let entered = $state<string | null>(null);

  $effect(() => void fetchedLater[part]?.load());
  $effect(() =>
    part === 'overview' ? void fate.load() : part === 'recovery' ? void safety.load() : undefined,
  );
  $effect(() => {
    if (vps?.unreachable) void unreachable.load();
  });
  $effect(() => {
    if (vps?.task) void tasks.load();
  });
  $effect(() => {
    if (part === 'terminal') entered = vps?.id ?? null;
    else if (entered !== typed) entered = null;
  });
  // A name in the address would lead nowhere after a rename.
  $effect(() => {
    if (vps !== null && vps.id !== typed) route.replace(`/servers/${vps.id}${route.search}`);
  });
</script>

<ServerHead vps={shown} {alerts} />

{#if shown === null || server.problem !== null}<Loading of={server} />{/if}
{#if shown !== null}<Tabs label={shown.name} {tabs} />
  {#if chips.length > 1}<Chips label={say.ofTab} {chips} />{/if}{/if}
{#if open.problem !== null && server.problem === null}<Loading of={open} />{/if}
{#if site}
  <Remark tone={shown?.taken_over_by ? 'warn' : 'plain'}>
    {(shown?.taken_over_by ? say.takenOverBy : say.takenFrom)(site)}
    {#if may('host.read') && reachesAll()}<a href="/sites/{site}">{say.toSite(site)}</a>{/if}
  </Remark>
{/if}
{#if shown?.trunks === 'off' || shown?.trunks === 'home'}<TrunksOff vps={shown} />{/if}
{#if shown !== null && part === 'overview' && overview.Component !== null}
  {#key shown.id}<overview.Component vps={shown} {alerts} load={vps?.load}>
      {#if vps !== null && fate.Component !== null}<fate.Component {vps} />{/if}
    </overview.Component>{/key}
{/if}
{#if vps !== null}
  {#if part !== 'overview'}
    {#if unreachable.Component !== null}<unreachable.Component {vps} />{/if}
    {#if vps.problem !== null}<Remark tone="bad"><Reason {...reasonOf(vps.problem)} /></Remark>{/if}
    {#if vps.exposure !== null}
      {@const { what, why } = words.compute.exposures[vps.exposure.code]}
      <Remark><strong>{what(vps.name)}</strong> {why}</Remark>
    {/if}
    {#if vps.state === 'unknown'}<Remark>
        {say.unknown(vps.host.name)} <strong>{failoverMark(vps)}</strong>
      </Remark>{/if}
  {/if}
  {#if part === 'output'}{#if output.Component !== null && vps.id === typed}<output.Component {vps} />{/if}
  {:else if part === 'calls'}{#if calls.Component !== null && vps.id === typed}<calls.Component
        scope={{ vps: vps.id }}
      />{/if}
  {:else if part === 'screen'}{#if screen.Component !== null && vps.id === typed}<screen.Component
        {vps}
      />{/if}
  {:else if part === 'snapshots'}{#if snapshots.Component !== null}<snapshots.Component
        {vps}
        hasFiles={mayEnter}
        refused={isHeld(vps) ? say.busy : null}
      />{/if}
  {:else if part === 'timeline'}{#if timeline.Component !== null}<timeline.Component vps={vps.id} />{/if}
  {:else if part === 'network'}{#if network.Component !== null}<network.Component {vps} />{/if}
  {:else if part === 'limits'}{#if limits.Component !== null}<limits.Component {vps} />{/if}
  {:else if part === 'phones'}{#if phones.Component !== null}<phones.Component {vps} />{/if}
  {:else if part === 'settings'}{#if settings.Component !== null}<settings.Component {vps} />{/if}
  {:else if part === 'recovery'}{#if safety.Component !== null && recovery.Component !== null}<safety.Component
        {vps}
      /><recovery.Component {vps} />{/if}
  {:else if part === 'attacks'}{#if attacks.Component !== null}<attacks.Component {vps} />{/if}
  {/if}
  {#if mayEnter && entered === typed && terminal.Component !== null}<terminal.Component
      {vps}
      isShown={part === 'terminal'}
    />{/if}
  {#if tasks.Component !== null}
    {#if part === 'tasks'}<tasks.Component
        vps={vps.id}
        per={25}
      />{:else if vps.task !== null}<tasks.Component vps={vps.id} per={3} />{/if}
  {/if}
{:else if server.problem !== null}
  <p><a href="/servers">{say.toList}</a></p>
{/if}
<OpenForm />
