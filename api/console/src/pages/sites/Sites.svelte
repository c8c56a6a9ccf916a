<!-- The clusters that keep copies of this one, and those that send theirs here. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import { reachesAll } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import type { Site } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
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

<Head title={words.titles.sites}>
  {#if mayPair()}
    <Act onclick={() => (form = 'invite')}>{texts.invite}</Act>
    <Act kind="main" onclick={() => (form = 'add')}><Plus size={16} strokeWidth={1.75} />{texts.add}</Act>
  {/if}
</Head>

{#if reachesAll()}<Loading of={all} />{:else}<Nothing text={texts.onlyAllCustomers} />{/if}
{#if all.value !== null}
  <Section title={texts.targets}>
    {#if targets.length === 0}<Nothing text={texts.noTarget} help={texts.noTargetHelp} />{:else}<Table
        role="target"
        sites={targets}
      />{/if}
  </Section>
  <Section title={texts.sources}>
    {#if sources.length === 0}<Nothing text={texts.noSource} help={texts.noSourceHelp} />{:else}<Table
        role="source"
        sites={sources}
      />{/if}
  </Section>
{/if}

{#if form === 'add'}<AddForm {names} {onclose} />{:else if form === 'invite'}<InviteForm
    {names}
    {onclose}
  />{/if}
