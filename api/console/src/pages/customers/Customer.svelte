<!-- One customer. The provider sees everything, and the customer sees quotas and usage. -->
<script lang="ts">
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { safeText } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import { showsPast } from '../../state/past.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { isProvider, may, mayInOwn } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import Tabs from '../../components/Tabs.svelte';
  import type { Quotas } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { mayAct } from '../compute/writes';
  import { Lazy } from '../protection/dashboard/lazy.svelte';
  import { lazyWithTexts } from '../servers/guest/lazy';
  import Actions from './Actions.svelte';
  import Month from './Month.svelte';
  import Summary from './Summary.svelte';
  import Usage from './Usage.svelte';

  const texts = words.customers;
  const typed = $derived(/^\/customers\/([^/]+)$/.exec(route.path)?.[1]);
  const customer = new Polled<Quotas>(() => (typed === undefined ? null : `/partitions/${typed}`), {
    isBusy: ({ state }) => state === 'removing',
  });
  $effect(() => customer.follow());

  const isCustomer = $derived(typed !== 'system');
  const parts = $derived(
    (['overview', 'calls', 'protection', 'timeline', 'usage'] as const).filter(
      (name) =>
        (name === 'protection' ? isCustomer && mayInOwn('sip.read') : true) &&
        (name !== 'calls' || may('calls.read')) &&
        (name !== 'timeline' || may('vps.read')) &&
        (isProvider() ||
          name === 'usage' ||
          name === 'timeline' ||
          (name === 'calls' && route.params.get('part') === name)) &&
        (name === 'overview' || name === 'usage' || !showsPast()),
    ),
  );
  const part = $derived(
    parts.find((name) => name === route.params.get('part')) ?? (isProvider() ? parts[0] : 'usage'),
  );
  const tabs = $derived(
    parts.map((name) => ({
      text: texts.parts[name],
      href: `${route.path}?part=${name}`,
      current: name === part,
    })),
  );
  const mayEdit = $derived(mayAct('partition.edit') && isCustomer);
  const overview = lazyWithTexts(
    () => import('./panels/Overview.svelte'),
    ['alerts', 'own-protection', 'service', 'servers'],
  );
  const protection = lazyWithTexts(() => import('./protection/Parts.svelte'), 'own-protection');
  const calls = lazyWithTexts(() => import('../servers/calls/Views.svelte'), 'calls');
  const retention = lazyWithTexts(() => import('../servers/calls/Retention.svelte'), 'calls');
  const timeline = lazyWithTexts(() => import('../alerts/outages/Timeline.svelte'), ['events', 'outages']);
  $effect(() => void { overview, calls, protection, timeline, usage: retention }[part ?? 'usage'].load());
  const names = lazyWithTexts(() => import('../networks/certificates/GivenNames.svelte'), 'certificates');
  $effect(() => {
    if ((part ?? 'usage') === 'usage') void names.load();
  });
  const tollFraud = lazyWithTexts(() => import('../servers/calls/TollFraud.svelte'), 'calls');
  $effect(() => {
    if ((part ?? 'usage') === 'usage') void tollFraud.load();
  });
  const title = $derived(
    safeText(customer.value?.display_name ?? customer.value?.name ?? words.compute.customer),
  );
  let editing = $state(false);
  const quotaForm = new Lazy(() => import('./QuotaForm.svelte'));
  $effect(() => {
    if (mayEdit) void quotaForm.load();
  });
</script>

<PageHeader
  title={isProvider() ? title : words.titles.usage}
  about={customer.value?.display_name ? customer.value.name : ''}
>
  {#if mayEdit && customer.value !== null}<Actions customer={customer.value} />{/if}
</PageHeader>

<Loading resource={customer} />
{#if customer.value !== null}
  {@const { name, state, suspended_since: since, reason } = customer.value}
  {#if tabs.length > 1}<Tabs label={name} {tabs} />{/if}
  {#if state === 'removing'}<Remark>{texts.beingRemoved(name)}</Remark>
  {:else if since !== null}<Remark>
      <strong>{texts.suspendedSince(shortTime(since, clock.now))}</strong>
      {texts.suspendedHelp} <bdi>{reason ? `${texts.reason}: ${safeText(reason)}` : ''}</bdi>
    </Remark>{/if}
  {#key name}
    {#if part === 'overview'}
      <Summary customer={customer.value} />
      {#if overview.Component !== null}<overview.Component customer={name} />{/if}
    {:else if part === 'calls'}
      {#if calls.Component !== null}<calls.Component scope={{ partition: name }} />{/if}
    {:else if part === 'timeline'}
      {#if timeline.Component !== null}<timeline.Component customer={name} />{/if}
    {:else if part === 'protection'}
      {#if protection.Component !== null}<protection.Component customer={name} />{/if}
    {:else}
      <Section title={texts.quotas}>
        {#snippet actions()}{#if mayEdit}<ActionButton
              kind="small"
              label={texts.quotasOf(name)}
              onclick={() => (editing = true)}
            >
              {words.access.edit}
            </ActionButton>{/if}{/snippet}
        <Usage quotas={customer.value} />
        <p class="dim small intro">{texts.nominal}</p>
      </Section>
      {#if !showsPast()}
        <Month customer={name} />
        {#if isCustomer && retention.Component !== null}<retention.Component customer={name} />{/if}
        {#if isCustomer && tollFraud.Component !== null}<tollFraud.Component customer={name} />{/if}
        {#if isCustomer && names.Component !== null}<names.Component customer={name} />{/if}
      {/if}
    {/if}
  {/key}
  {#if editing && quotaForm.Component !== null}<quotaForm.Component
      quotas={customer.value}
      onclose={() => (editing = false)}
    />{/if}
{:else if customer.problem !== null}
  <p><a href="/customers">{words.titles.customers}</a></p>
{/if}
