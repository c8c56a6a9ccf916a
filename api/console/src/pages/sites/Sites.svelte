<!-- The clusters that keep replicas of this one, and those that send theirs here. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import { reachesAll } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import type { Site } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import AddForm from './AddForm.svelte';
  import InviteForm from './InviteForm.svelte';
  import { mayPair } from './rights';
  import Table from './Table.svelte';

  const texts = words.sites;
  const all = new Polled<Page<Site>>(() => (reachesAll() ? '/sites' : null));
  $effect(() => all.follow());

  const sites = $derived(all.value?.items ?? []);
  const names = $derived(sites.map(({ name }) => name));
  const [targets = [], sources = []] = $derived(
    ['target', 'source'].map((wanted) => sites.filter(({ role }) => role === wanted)),
  );
  let form = $state<'add' | 'invite' | null>(null);
  const onclose = () => (form = null);
</script>

<PageHeader title={words.titles.sites}>
  {#if mayPair()}
    <ActionButton onclick={() => (form = 'invite')}>{texts.invite}</ActionButton>
    <ActionButton kind="main" onclick={() => (form = 'add')}>
      <Plus size={16} strokeWidth={1.75} />{texts.add}
    </ActionButton>
  {/if}
</PageHeader>

{#if reachesAll()}<Loading resource={all} />{:else}<EmptyState text={texts.onlyAllCustomers} />{/if}
{#if all.value !== null}
  <Section title={texts.targets}>
    {#if targets.length === 0}<EmptyState text={texts.noTarget} help={texts.noTargetHelp} />{:else}<Table
        role="target"
        sites={targets}
      />{/if}
  </Section>
  <Section title={texts.sources}>
    {#if sources.length === 0}<EmptyState text={texts.noSource} help={texts.noSourceHelp} />{:else}<Table
        role="source"
        sites={sources}
      />{/if}
  </Section>
{/if}

{#if form === 'add'}<AddForm {names} {onclose} />{:else if form === 'invite'}<InviteForm
    {names}
    {onclose}
  />{/if}
