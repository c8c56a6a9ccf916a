<!-- The partitions that the user reaches, with their use and quotas. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import type { Page, Partition } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';
  import Search from '../../components/Search.svelte';
  import { mayAct } from '../compute/writes';
  import Turn, { pageIn } from '../compute/Turn.svelte';
  import { laterWithTexts } from '../guest/later';
  import Row from './Row.svelte';

  /** Each row asks for its quotas, and a cluster can have 10,000 partitions. */
  const PER = 20;
  const say = words.partitions;
  const shared = words.access;
  const list = new Polled<Page<Partition>>(() => '/partitions', {
    idleMs: 30_000,
    isBusy: ({ items }) => items.some(({ state }) => state === 'removing'),
  });
  const form = laterWithTexts(
    () => import('../customers/NewCustomer.svelte'),
    ['readiness', 'safety', 'vps'],
  );
  let adding = $state(false);

  $effect(() => list.follow());
  $effect(() => (adding ? void form.load() : undefined));

  const search = $derived(route.params.get('q')?.trim().toLowerCase() ?? '');
  const found = $derived((list.value?.items ?? []).filter(({ name }) => name.includes(search)));
  const rows = $derived(found.slice((pageIn('page') - 1) * PER, pageIn('page') * PER));
</script>

<Head
  title={words.titles.customers}
  about={list.value === null
    ? ''
    : say.results(list.value.items.filter(({ name }) => name !== 'system').length)}
>
  {#if mayAct('partition.edit')}<Act kind="main" onclick={() => (adding = true)}>
      <Plus size={16} strokeWidth={1.75} />{say.add}
    </Act>{/if}
</Head>

<p class="intro">{say.note}</p>
<Loading of={list} />
{#if list.value !== null}
  {#if list.value.total > PER || search !== ''}<div class="filters"><Search hint={shared.name} /></div>{/if}
  {#if found.length === 0}
    <p>{words.blocks.nothing} <a href="/partitions">{words.blocks.clear}</a></p>
  {:else}
    <table class="rows" aria-label={words.titles.customers}>
      <thead>
        <tr>
          <th>{words.compute.partition}</th><th>{words.titles.users}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      {#each rows as partition (partition.name)}<Row {partition} />{/each}
    </table>
    <Turn name="page" total={found.length} per={PER} />
    {#if may('vps.read')}<p class="dim small">{say.nominal}</p>{/if}
  {/if}
{/if}

{#if adding && form.Component !== null}<form.Component onclose={() => (adding = false)} />{/if}
