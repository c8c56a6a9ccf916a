<!-- What a provider wants to know of a customer at a glance. -->
<script lang="ts">
  import { words } from '../../../words';
  import { showsPast } from '../../../state/past.svelte';
  import { may, mayInOwn } from '../../../state/session.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import { lazyWithTexts } from '../../servers/guest/lazy';
  import { polledPhones } from '../../servers/service/phones';

  const { customer }: { customer: string } = $props();

  const texts = words.customers;
  const phones = $derived(polledPhones(() => (showsPast() ? null : '/phones'), { partition: customer }));
  $effect(() => phones.follow());

  const servers = new Lazy(() => import('../../servers/Servers.svelte'));
  const list = new Lazy(() => import('../../servers/service/Phones.svelte'));
  const attacks = new Lazy(() => import('../protection/Attacks.svelte'));
  const backups = new Lazy(() => import('../../copies/BackupList.svelte'));
  const users = new Lazy(() => import('./Users.svelte'));
  const outages = lazyWithTexts(() => import('../../alerts/outages/Outages.svelte'), 'outages');
  $effect(() => [servers, outages, list, attacks, backups, users].forEach((part) => void part.load()));
</script>

<Section title={words.titles.servers}>
  {#if servers.Component !== null}<servers.Component {customer} />{/if}
</Section>
{#if outages.Component !== null && !showsPast()}<outages.Component {customer} isLastDay />{/if}
{#if !showsPast()}
  <Section title={words.servers.phones} about={phones.value?.total ? String(phones.value.total) : ''}>
    <Loading resource={phones} />
    {#if phones.value?.total === 0}<EmptyState
        text={phones.value.complete ? texts.noPhones : texts.phonesUnknown}
      />
    {:else if phones.value !== null && list.Component !== null}<list.Component
        phones={phones.value.items}
        label={words.servers.phones}
      />{/if}
  </Section>
{/if}
{#if mayInOwn('sip.read') && !showsPast() && attacks.Component !== null}<attacks.Component
    {customer}
    per={5}
  />{/if}
<!-- The host has no past of one customer's backups. -->
{#if backups.Component !== null && !showsPast()}<backups.Component {customer} datasets={[]} />{/if}
{#if may('user.read') && users.Component !== null}<users.Component {customer} />{/if}
