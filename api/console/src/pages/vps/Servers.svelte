<!-- The virtual servers that the user reaches, and their tasks. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';
  import Search from '../../components/Search.svelte';
  import type { Templates, Vps } from '../compute/dto';
  import { filterMark } from '../compute/filter-mark';
  import Missing from '../compute/Missing.svelte';
  import Nothing from '../compute/Nothing.svelte';
  import Tasks from '../compute/Tasks.svelte';
  import Turn, { pageIn } from '../compute/Turn.svelte';
  import { size } from '../compute/units';
  import Actions from './Actions.svelte';
  import Age from './Age.svelte';
  import { forms } from './asked.svelte';
  import OpenForm from './OpenForm.svelte';
  import Power from './Power.svelte';
  import { addressesInRow, isAtWork, matches, steadyOrder } from './servers';

  const PER = 25;
  const say = words.vps;
  const shared = words.compute;
  const order = steadyOrder();
  const servers = new Polled<Vps[]>(() => '/vps', { fetch: getAll, isBusy: (all) => all.some(isAtWork) });
  const templates = new Polled<Templates>(() => (servers.value?.length === 0 ? '/templates' : null));
  $effect(() => servers.follow());
  $effect(() => templates.follow());

  const all = $derived(order(servers.value ?? []));
  const search = $derived(route.params.get('q') ?? '');
  const found = $derived(all.filter((vps) => matches(vps, `${shared.states[vps.state]} ${filterMark(vps)}`, search)));
  const rows = $derived(found.slice((pageIn('page') - 1) * PER, pageIn('page') * PER));
  const hasPartitions = $derived((sessions.me?.partitions.length ?? 0) > 1);
</script>

<Head title={words.titles.servers} about={route.at !== null ? shared.onlyNow : servers.value === null ? '' : shared.servers(found.length)}>
  {#if may('vps.edit')}<Act kind="main" onclick={() => (forms.open = { form: 'create' })}><Plus size={16} strokeWidth={1.75} />{say.add}</Act>{/if}
</Head>

<Loading of={servers} />
{#if servers.value?.length === 0}
  <Nothing text={say.none} more={say.noneMore} />
  <Loading of={templates} />
  {#if templates.value?.missing}
    <Missing lack={templates.value.missing} about={say.notReady} />
    {#if may('host.read')}<p><a href="/storage">{say.seeStorage}</a></p>{/if}
  {/if}
{:else if servers.value !== null}
  <div class="filters"><Search hint={say.searchHint} /></div>
  {#if found.length === 0}
    <p>{words.blocks.nothing} <a href="/vps">{words.blocks.clear}</a></p>
  {:else}
    <table class="rows" aria-label={words.titles.servers}>
      <thead><tr><th>{shared.server}</th><th>{shared.state}</th><th>{shared.host}</th><th>{shared.address}</th><th>{say.point}</th><th><span class="unseen">{words.blocks.actions}</span></th></tr></thead>
      <tbody>
        {#each rows as vps (vps.id)}
          {@const { shown, more } = addressesInRow(vps, search)}
          {@const mark = filterMark(vps)}
          <tr>
            <th scope="row" class="wide name">
              <a href="/vps/{vps.id}"><strong>{vps.name}</strong></a>
              <div class="dim small">{vps.template} · {size(vps.memory_bytes)}{hasPartitions ? ` · ${vps.partition}` : ''}</div>
            </th>
            <td><Power {vps} /></td>
            <td>{vps.host.name}</td>
            <td>
              {#each shown as address (address)}<div class="mono">{address}</div>{/each}
              <div class="dim small">
                {#if more > 0}<a href="/vps/{vps.id}?part=network">{say.moreAddresses(more)}</a> ·{/if}
                {vps.nics.length > 1 ? say.cards(vps.nics.length) : (vps.mac ?? say.isolated)}
              </div>
              {#if mark !== ''}<a class="small mark" href="/vps/{vps.id}?part=limits">{mark}</a>{/if}
            </td>
            <td data-label={say.point}><Age recovery={vps.recovery} /></td>
            <td class="act wide"><div class="buttons"><Actions {vps} inRow /></div></td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Turn name="page" total={found.length} per={PER} />
  {/if}
{/if}

<Tasks per={8} />
<OpenForm />

<style>
  .name {
    overflow-wrap: anywhere;
  }

  .mark {
    display: inline-block;
    padding-block: 4px;
    color: var(--warn-text);
  }

  .buttons {
    display: inline-flex;
    flex-wrap: wrap;
    gap: 4px;
  }
</style>
