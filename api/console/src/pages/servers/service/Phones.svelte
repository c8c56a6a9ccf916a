<!-- Phones, with a search once they fill more than a page. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Phone } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { route } from '../../../state/route.svelte';
  import { may } from '../../../state/session.svelte';
  import Address from '../../../components/Address.svelte';
  import Search from '../../../components/Search.svelte';
  import UserAgent from '../../../components/UserAgent.svelte';
  import { callsPage, scopeOf } from '../calls/links';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';
  import { keyOf } from './phones';

  interface Props {
    phones: readonly Phone[];
    label: string;
    /** Whether the phones share an address and belong to different telephone systems. */
    isOfAddress?: boolean;
  }

  const { phones, label, isOfAddress = false }: Props = $props();

  const PER = 10;
  const texts = words.service;
  const turns = $derived(isOfAddress ? 'here' : 'phones');
  const wanted = $derived(route.params.get('phone')?.trim().toLowerCase() ?? '');
  const found = $derived(
    phones.filter((phone) =>
      `${phone.account} ${phone.address} ${phone.user_agent}`.toLowerCase().includes(wanted),
    ),
  );
</script>

{#if phones.length > PER || wanted !== ''}<div class="filters">
    <Search name="phone" hint={texts.findPhone} />
  </div>{/if}
{#if found.length === 0}
  <p>{words.blocks.nothing}</p>
{:else}
  <table class="rows" aria-label={label}>
    <thead>
      <tr>
        <th>{texts.account}</th>
        {#if isOfAddress}<th>{texts.system}</th><th>{texts.customer}</th>{:else}<th>{texts.address}</th>{/if}
        <th>{words.blocks.userAgent}</th><th>{texts.registration}</th>
      </tr>
    </thead>
    <tbody>
      {#each found.slice((pageIn(turns) - 1) * PER, pageIn(turns) * PER) as phone (keyOf(phone))}
        <tr>
          <th scope="row" class="mono account">
            {#if may('calls.read')}<a
                href={callsPage(scopeOf(phone), { account: phone.account })}
                title={words.palette.calls(safeText(phone.account))}
              >
                <bdi>{safeText(phone.account)}</bdi>
              </a>{:else}<bdi>{safeText(phone.account)}</bdi>{/if}
          </th>
          {#if !isOfAddress}
            <td>
              <Address address={phone.address} />
              {#if phone.blocked}<strong>{texts.isBlocked}</strong>{/if}
            </td>
          {:else if phone.server === null}
            <td><Address address={phone.system} /></td><td></td>
          {:else}
            <td><a href="/servers/{phone.server.id}">{phone.server.name}</a></td>
            <td data-label={texts.customer}>
              <a href="/servers?customer={encodeURIComponent(phone.partition)}">{phone.partition}</a>
            </td>
          {/if}
          <td class="cut"><UserAgent text={phone.user_agent} known={false} /></td>
          <td class="tabular nowrap">
            <span class:lapsed={!phone.registered}>
              {(phone.registered ? texts.until : texts.lapsed)(shortTime(phone.until, clock.now))}
            </span>
            {#if phone.unreachable}<div class="lapsed small">{texts.isUnreachable}</div>{/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  <Pagination name={turns} total={found.length} per={PER} />
{/if}

<style>
  .account {
    overflow-wrap: anywhere;
  }

  strong {
    color: var(--bad);
  }

  .lapsed {
    color: var(--warn-text);
  }
</style>
