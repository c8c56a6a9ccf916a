<!-- One site or source, by its name. -->
<script lang="ts">
  import { words } from '../../words';
  import { fullTime, shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { showsPast } from '../../state/past.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Facts from '../../components/Facts.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import Loading from '../../components/Loading.svelte';
  import Tabs from '../../components/Tabs.svelte';
  import type { Site } from '../compute/dto';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import Remark from '../compute/Remark.svelte';
  import { mayAct } from '../compute/writes';
  import { Lazy } from '../protection/dashboard/lazy.svelte';
  import { lazyWithTexts } from '../servers/guest/lazy';
  import type { FormRequest } from './open-form';
  import Networks from './Networks.svelte';
  import Points from './Points.svelte';
  import { mayPair } from './rights';
  import Servers from './Servers.svelte';
  import { space } from './sites';

  const texts = words.sites;
  const computeTexts = words.compute;
  const typed = $derived(/^\/sites\/([^/]+)$/.exec(route.path)?.[1]);
  const polled = new Polled<Site>(() => (typed === undefined ? null : `/sites/${typed}`), {
    isBusy: ({ servers }) => servers.some(({ check }) => check?.state === 'running'),
  });
  $effect(() => polled.follow());

  const site = $derived(polled.value);
  const parts = $derived(
    (['overview', 'replication', 'points'] as const).filter((name) =>
      name === 'points' ? !showsPast() : name !== 'replication' || site?.role === 'target',
    ),
  );
  const part = $derived(parts.find((name) => name === route.params.get('part')) ?? 'overview');
  const tabs = $derived(
    parts.map((name) => ({
      text: texts.parts[name],
      href: `${route.path}?part=${name}`,
      current: name === part,
    })),
  );
  const forms = new Lazy(() => import('./Forms.svelte'));
  const jobs = new Lazy(() => import('../copies/replication/Jobs.svelte'));
  const tasks = lazyWithTexts(() => import('../tasks/Tasks.svelte'), 'tasks');
  let request = $state.raw<FormRequest | null>(null);
  let addsJob = $state(false);
  const openForm = (next: FormRequest | null) => (request = next);

  $effect(() => {
    if (request !== null) void forms.load();
  });
  $effect(() => {
    if (part === 'replication') void jobs.load();
  });
  $effect(() => {
    if (part === 'overview' && may('vps.read')) void tasks.load();
  });
</script>

<nav class="dim small" aria-label={texts.trail}>
  {words.nav.recovery} / <a href="/sites">{words.titles.sites}</a>
</nav>
<PageHeader title={site?.name ?? texts.site} about={site === null ? '' : texts.roles[site.role]}>
  {#if site !== null && mayPair()}
    {#if site.role === 'source'}<ActionButton onclick={() => openForm({ form: 'terms' })}>
        {computeTexts.edit}
      </ActionButton>{/if}
    <ActionButton onclick={() => openForm({ form: 'pair' })}>
      {site.role === 'source' ? texts.inviteAgain : texts.pairAgain}
    </ActionButton>
    <ActionButton
      label={computeTexts.named(computeTexts.remove, site.name)}
      onclick={() => openForm({ form: 'remove' })}
    >
      {computeTexts.remove}
    </ActionButton>
  {/if}
  {#if part === 'replication' && mayAct('replication.edit')}<ActionButton
      kind="main"
      onclick={() => (addsJob = true)}
    >
      {words.jobs.add.replication}
    </ActionButton>{/if}
</PageHeader>

<Loading resource={polled} />
{#if site !== null}
  <Tabs label={site.name} {tabs} />
  {#if site.problem !== null && site.problem_since !== null}
    <Remark tone="bad">
      <strong>{texts.silentSince(site.name, shortTime(site.problem_since, clock.now))}</strong>
      <Reason {...reasonOf(site.problem)} />
    </Remark>
  {/if}
  {#if site.invited_until !== null}<Remark tone="plain">
      {texts.waitsUntil(fullTime(site.invited_until))}
    </Remark>{/if}
  {#if site.state === 'unpaired'}<Remark>{texts.unpaired}</Remark>{/if}

  {#if part === 'overview'}
    <Facts
      facts={[
        [computeTexts.state, texts.states[site.state]],
        [texts.address, site.address],
        [texts.parts.replication, site.jobs.join(', ')],
        [texts.receiver, site.host?.name],
        [computeTexts.customer, site.partition],
        [texts.space, site.used_bytes === null ? null : space(site.used_bytes, site.quota_bytes)],
        [texts.keepDays, site.keep_days?.toString()],
      ]}
    />
    <Servers {site} {openForm} />
    {#if site.role === 'source'}<Networks {site} {openForm} />{/if}
    {#if tasks.Component !== null && site.servers.length > 0}<tasks.Component per={5} />{/if}
  {:else if part === 'points'}<Points {site} {openForm} />
  {:else if jobs.Component !== null}<jobs.Component
      kind="replication"
      site={site.name}
      bind:adding={addsJob}
    />{/if}
  {#if request !== null && forms.Component !== null}<forms.Component {site} {request} {openForm} />{/if}
{/if}
