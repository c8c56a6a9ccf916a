<!-- The partitions that the user reaches, with their use and quotas. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page, Partition } from '../../lib/dto';
  import { attempt } from '../../state/attempt';
  import { Resource } from '../../state/resource.svelte';
  import { route } from '../../state/route.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import { toasts } from '../../state/toasts.svelte';
  import Act from '../../components/Act.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';
  import Search from '../../components/Search.svelte';
  import Turn, { pageIn } from '../compute/Turn.svelte';
  import Row from './Row.svelte';

  /** Each row asks for its quotas, and a cluster can have 10,000 partitions. */
  const PER = 20;
  const say = words.partitions;
  const shared = words.access;
  const list = new Resource<Page<Partition>>(() => '/partitions');
  const sending = new Sending();
  let adding = $state(false);
  let wanted = $state('');

  $effect(() => list.follow());

  const search = $derived(route.params.get('q')?.trim().toLowerCase() ?? '');
  const found = $derived((list.value?.items ?? []).filter(({ name }) => name.includes(search)));
  const rows = $derived(found.slice((pageIn('page') - 1) * PER, pageIn('page') * PER));

  const create = (name: string) => api.write('POST', '/partitions', { name });
  /** Forms take their partitions from the session. */
  const reload = () => sessions.refresh().then(() => list.load());

  function close(): void {
    adding = false;
    wanted = '';
    sending.problem = null;
  }

  async function add(): Promise<void> {
    const name = wanted.trim();
    if ((await sending.run(() => create(name))) === null) return;
    close();
    toasts.say(name, shared.added(name));
    await reload();
  }

  async function remove(name: string): Promise<void> {
    if ((await attempt(name, () => api.write('DELETE', `/partitions/${name}`))) === null) return;
    toasts.say(name, shared.removed(name), { label: words.addressMenu.undo, run: () => void attempt(name, () => create(name)).then(reload) });
    await reload();
  }
</script>

<Head title={words.titles.partitions} about={route.at !== null ? shared.onlyNow : list.value === null ? '' : say.results(list.value.total)}>
  {#if may('partition.edit')}<Act kind="main" onclick={() => (adding = true)}><Plus size={16} strokeWidth={1.75} />{say.add}</Act>{/if}
</Head>

<p class="dim">{say.note}</p>
<Loading of={list} />
{#if list.value !== null}
  {#if list.value.total > PER || search !== ''}<div class="filters"><Search hint={shared.name} /></div>{/if}
  {#if found.length === 0}
    <p>{words.blocks.nothing} <a href="/partitions">{words.blocks.clear}</a></p>
  {:else}
    <table class="rows" aria-label={words.titles.partitions}>
      <thead><tr><th>{shared.partition}</th><th>{words.titles.users}</th><th><span class="unseen">{words.blocks.actions}</span></th></tr></thead>
      {#each rows as partition (partition.name)}<Row {partition} onremove={() => remove(partition.name)} />{/each}
    </table>
    <Turn name="page" total={found.length} per={PER} />
    {#if may('vps.read')}<p class="dim small">{say.nominal}</p>{/if}
  {/if}
{/if}

{#if adding}
  <DialogForm title={say.add} submit={shared.add} busy={sending.busy} problem={sending.message} onsubmit={add} onclose={close}>
    <Field name="name" autocapitalize="off" label={shared.name} hint={shared.nameHint('acme')} {sending} bind:value={wanted} />
  </DialogForm>
{/if}

<style>
  p {
    padding-block: 12px;
  }
</style>
