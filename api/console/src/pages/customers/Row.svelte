<!-- A customer's row in the list, with its health. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Customer } from '../../lib/dto';
  import { formatNumber } from '../../lib/format';
  import { safeText } from '../../lib/text';
  import { showsPast } from '../../state/past.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import MoreMenu from '../../components/MoreMenu.svelte';
  import State from '../compute/State.svelte';
  import { mayAct } from '../compute/writes';
  import { badCallsOfToday, counted, statusOf } from './health';
  import { remove } from './removal';
  import Safety from './Safety.svelte';

  const { customer }: { customer: Customer } = $props();

  const texts = words.customers;
  const accessTexts = words.access;
  const { name, users, state: customerState, health } = $derived(customer);
  const title = $derived(safeText(customer.display_name ?? name));
  const mayInvite = $derived(may('user.read') && mayAct('user.edit'));
  const mayRemove = $derived(mayAct('partition.edit') && name !== 'system' && customerState !== 'removing');
</script>

<tr>
  <th scope="row" class="wide">
    <strong>
      {#if may('vps.read')}<a href="/customers/{name}"><bdi>{title}</bdi></a>{:else}<bdi>{title}</bdi>{/if}
    </strong>
    {#if name === 'system'}<span class="dim small">{texts.system}</span>{/if}
  </th>
  <td class="wide"><State {...statusOf(customerState, health)} /></td>
  {#if health !== null}
    {#each ['phones', 'calls'] as const as metric (metric)}
      <td class="number nowrap" data-label={texts[metric]}>
        <span class:dim={health[metric] === 0}>{counted(health, metric)}</span>
      </td>
    {/each}
    <td class="number" data-label={words.titles.servers}>
      <a class="quiet" href="/servers?customer={name}">{formatNumber(health.servers)}</a>
    </td>
  {/if}
  <td class="number" data-label={words.titles.users}>
    {#if may('user.read')}<a
        class="quiet"
        href="/users?partition={name}"
        aria-label={accessTexts.users(users)}
      >
        {formatNumber(users)}
      </a>{:else}{formatNumber(users)}{/if}
  </td>
  {#if health !== null}<td class="safety"><Safety {name} {health} /></td>{/if}
  <td class="act">
    {#if may('calls.read') && health?.servers && !showsPast()}
      <a class="quiet small" href={badCallsOfToday(name)} aria-label="{texts.badCallsToday}: {title}">
        {texts.badCallsToday}
      </a>
    {/if}
    {#if mayInvite || mayRemove}
      <span class="menu">
        <MoreMenu label={words.compute.menu(name)}>
          {#if mayInvite}<a
              class="item"
              href="/users?partition={name}&add=*"
              aria-label={texts.inviteNamed(name)}
            >
              {texts.invite}
            </a>{/if}
          {#if mayRemove}<ActionButton
              kind="item"
              label={accessTexts.removeNamed(name)}
              onclick={() => remove(name)}
            >
              {accessTexts.remove}
            </ActionButton>{/if}
        </MoreMenu>
      </span>
    {/if}
  </td>
</tr>

<style>
  th {
    overflow-wrap: anywhere;
  }

  .quiet {
    display: inline-block;
    color: inherit;
    line-height: 24px;
    text-decoration-color: var(--line-strong);
  }

  .menu {
    display: inline-flex;
    margin-inline-start: 8px;
    vertical-align: middle;
  }

  @media (max-width: 720px) {
    tr {
      position: relative;
    }

    tr th.wide {
      padding-inline-end: 36px;
    }

    .menu {
      position: absolute;
      inset: 8px 0 auto auto;
    }
  }
</style>
