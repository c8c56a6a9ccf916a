<!-- The telephone systems that have a name. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Endpoint } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { hosts } from '../../../state/cluster.svelte';
  import { may } from '../../../state/session.svelte';
  import SortHead from '../../../components/SortHead.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { callsPage } from '../../servers/calls/links';
  import Brief from '../../servers/service/Brief.svelte';
  import type { Names } from './names';

  const {
    names,
    systems,
    onrename,
  }: { names: Names; systems: readonly Endpoint[]; onrename: (system: Endpoint) => void } = $props();

  const texts = words.endpoints;
  const refused = $derived(hosts.writesRefused);

  /** The attacks of the last 30 days that fit one field of the search. */
  function attacks(field: string, value: string): string {
    return `/attacks?range=30d&q=${encodeURIComponent(`${field}:${value.includes(' ') ? `"${value}"` : value}`)}`;
  }
</script>

<table class="rows">
  <caption class="unseen">{texts.caption}</caption>
  <thead>
    <tr>
      <SortHead by="name" defaultOrder="name">{texts.name}</SortHead>
      <SortHead by="customer">{texts.customer}</SortHead>
      <SortHead by="network">{texts.network}</SortHead>
      <th scope="col">{words.service.title}</th>
      <th scope="col">{texts.by}</th>
      <th scope="col">{texts.since}</th>
      <th scope="col"><span class="unseen">{words.blocks.actions}</span></th>
    </tr>
  </thead>
  <tbody>
    {#each systems as system (system.network)}
      {@const name = safeText(system.name)}
      <tr>
        <th scope="row" class="first">
          <a href={attacks('to', system.network)} title={texts.attacksOf(name)}><bdi>{name}</bdi></a>
        </th>
        <td>
          {#if system.customer !== ''}<a
              href={attacks('customer', system.customer)}
              title={texts.attacksOfCustomer(safeText(system.customer))}
            >
              <bdi>{safeText(system.customer)}</bdi>
            </a>{/if}
        </td>
        <td class="mono">{system.network}</td>
        <td class="wide">
          {#if system.service !== null}<Brief service={system.service} network={system.network} />{/if}
        </td>
        <td data-label={texts.by}>{safeText(system.by)}</td>
        <td class="since" data-label={texts.since}><Timestamp at={system.since} stacked /></td>
        <td class="act">
          {#if may('calls.read')}<a class="button small" href={callsPage({ system: system.network })}>
              {words.titles.calls}
            </a>{/if}
          {#if may('settings.edit')}
            <button
              type="button"
              class="button small"
              aria-label={texts.renameNamed(name)}
              aria-disabled={refused !== null}
              title={refused}
              onclick={() => refused === null && onrename(system)}
            >
              {texts.rename}
            </button>
            <button
              type="button"
              class="button small"
              aria-label={texts.removeNamed(name)}
              aria-disabled={refused !== null}
              title={refused}
              onclick={() => refused === null && void names.take(system)}
            >
              {texts.remove}
            </button>
          {/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  th[scope='row'] {
    font-weight: 600;
  }

  a {
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }

  a:hover {
    color: var(--accent);
  }

  @media (max-width: 720px) {
    .since :global(time) {
      flex-direction: row;
      gap: 6px;
    }
  }
</style>
