<!-- The accounts that cannot register, each with its likely cause. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { FailingAccount } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { route } from '../../../state/route.svelte';
  import { may } from '../../../state/session.svelte';
  import Address from '../../../components/Address.svelte';
  import Section from '../../../components/Section.svelte';
  import { callsPage, scopeOf } from '../calls/links';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';

  interface Props {
    accounts: readonly FailingAccount[];
    /** Whether the list is shown above the account's own messages. */
    isOfAccount?: boolean;
    /** Whether the accounts belong to different telephone systems. */
    namesSystem?: boolean;
  }

  const { accounts, isOfAccount = false, namesSystem = false }: Props = $props();

  const PER = 5;
  const texts = words.service;
  const wanted = $derived(route.params.get('phone')?.trim().toLowerCase() ?? '');
  const rank = ({ account, stranger }: FailingAccount) =>
    account.toLowerCase() === wanted ? 0 : stranger ? 2 : 1;
  /** The order does not depend on the last attempt, so that the rows stand still. */
  const sorted = $derived(
    accounts.toSorted((a, b) => rank(a) - rank(b) || a.account.localeCompare(b.account)),
  );
</script>

{#if accounts.length > 0}
  <Section title={texts.failingTitle}>
    <table class="rows" aria-label={texts.failingTitle}>
      <thead>
        <tr>
          <th>{texts.account}</th><th>{texts.likelyCause}</th><th>{texts.address}</th>
          <th><span class="unseen">{words.blocks.actions}</span></th>
        </tr>
      </thead>
      <tbody>
        {#each sorted.slice((pageIn('failing') - 1) * PER, pageIn('failing') * PER) as failure, index (index)}
          <tr>
            <th scope="row" class="text">
              <bdi class="mono">{safeText(failure.account)}</bdi>
              {#if namesSystem}<div class="dim small">{failure.server?.name ?? failure.system}</div>{/if}
            </th>
            <td class="wide">
              <div class:own={!failure.stranger}>{texts.failures[failure.cause]}</div>
              {#if failure.blocked && !failure.stranger}<div>{texts.blockedByNow}</div>{/if}
              <div class="dim small">
                {failure.status === null ? '' : `SIP ${failure.status}.`}
                {texts.attempts(
                  failure.count,
                  shortTime(failure.since, clock.now),
                  shortTime(failure.last, clock.now),
                )}
                {failure.stranger ? texts.stranger : ''}
                {failure.stranger && failure.blocked ? texts.strangerBlocked : ''}
              </div>
            </td>
            <td class="cut">
              <Address address={failure.address} /><br />
              <bdi class="dim small">{safeText(failure.user_agent)}</bdi>
            </td>
            <td class="act">
              {#if may('calls.read') && !isOfAccount}<a
                  class="button small"
                  href={callsPage(scopeOf(failure), { trace: failure.account })}
                >
                  {texts.messages}<span class="unseen">: {safeText(failure.account)}</span>
                </a>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Pagination name="failing" total={accounts.length} per={PER} />
  </Section>
{/if}

<style>
  .text {
    overflow-wrap: anywhere;
  }

  .own {
    color: var(--warn-text);
    font-weight: 600;
  }
</style>
