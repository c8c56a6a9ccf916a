<!-- A page of servers, of which some can be ticked. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Alert } from '../../lib/dto';
  import { showsPast } from '../../state/past.svelte';
  import { Selection } from '../../state/selection.svelte';
  import Pick from '../../components/Pick.svelte';
  import type { Vps } from '../compute/dto';
  import { mayAct } from '../compute/writes';
  import Turn, { pageIn } from '../compute/Turn.svelte';
  import { Later } from '../dashboard/later.svelte';
  import Row from './Row.svelte';

  const { servers, alerts }: { servers: readonly Vps[]; alerts: readonly Alert[] } = $props();

  const PER = 25;
  const say = words.vps;
  const shared = words.compute;
  const selection = new Selection();
  const several = new Later(() => import('./Several.svelte'));

  const rows = $derived(servers.slice((pageIn('page') - 1) * PER, pageIn('page') * PER));
  const keys = $derived(rows.map(({ id }) => id));
  /** A ticked server that is out of sight is left alone. */
  const picked = $derived(rows.filter(({ id }) => selection.has(id)));
  const mayPick = $derived(mayAct('vps.operate') || mayAct('vps.takeover'));
  $effect(() => (picked.length > 0 ? void several.load() : undefined));
</script>

{#snippet pick({ id, name }: Vps)}<Pick {selection} key={id} {keys} {name} />{/snippet}

<table class="rows" aria-label={words.titles.servers}>
  <thead>
    <tr>
      <th>
        {#if mayPick}
          <input
            type="checkbox"
            data-pick-all
            aria-label={words.blocks.selectAll}
            checked={picked.length === keys.length}
            indeterminate={picked.length > 0 && picked.length < keys.length}
            onclick={({ currentTarget }) => selection.all(keys, currentTarget.checked)}
          />
        {/if}{shared.server}
      </th>
      <th>{shared.state}</th>{#if !showsPast()}<th class="number">{say.phones}</th><th class="number">
          {say.calls}
        </th>{/if}<th class="customer">{say.customer}</th><th>{shared.host}</th><th>{say.point}</th>
      <th><span class="unseen">{words.blocks.actions}</span></th>
    </tr>
  </thead>
  <tbody>
    {#each rows as vps (vps.id)}<Row {vps} {alerts} pick={mayPick ? pick : null} />{/each}
  </tbody>
</table>
<Turn name="page" total={servers.length} per={PER} />
{#if several.Component !== null}<several.Component {selection} {picked} />{/if}

<style>
  input {
    width: 16px;
    height: 16px;
    margin: 0 7px 0 0;
    vertical-align: text-bottom;
  }

  .customer {
    padding-inline-start: 24px;
  }

  @media (max-width: 720px) {
    input {
      display: none;
    }
  }
</style>
