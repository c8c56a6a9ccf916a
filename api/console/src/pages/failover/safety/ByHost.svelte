<!-- What the death of each host would mean for its servers. -->
<script lang="ts">
  import { words } from '../../../words';
  import { duration } from '../../../lib/countdown';
  import { formatNumber } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import type { HostReadiness } from '../../compute/dto';
  import { worstFirst } from './answer';

  const { hosts }: { hosts: readonly HostReadiness[] } = $props();

  const FIRST = 6;
  const FATES = ['fail_over', 'need_a_person', 'no_copy'] as const;
  const texts = words.safety;
  let isOpen = $state(false);
  const isLong = $derived(hosts.length > FIRST);
  const shown = $derived(isLong ? worstFirst(hosts).slice(0, isOpen ? undefined : FIRST) : hosts);
</script>

<div>
  <table aria-label={texts.byHost}>
    <thead>
      <tr>
        <th>{texts.columns.host}</th>
        {#each FATES as fate (fate)}<th>{texts.columns[fate]}</th>{/each}
        <th>{texts.columns.loss}</th>
      </tr>
    </thead>
    <tbody>
      {#each shown as host (host.id)}
        <tr>
          <th scope="row">
            <a href="/servers?host={encodeURIComponent(host.id)}">{safeText(host.name)}</a>
            {#if host.switched_off.length > 0}<span class="dim small">
                {texts.switchedOff(host.switched_off.length)}
              </span>{/if}
            {#if !host.keeps_majority}<span class="small" data-fate="need_a_person">
                {texts.noMajority}
              </span>{/if}
          </th>
          {#each FATES as fate (fate)}
            {@const { length } = host[fate]}
            <td class="tabular" class:dim={length === 0} data-fate={length === 0 ? undefined : fate}>
              {formatNumber(length)}
            </td>
          {/each}
          <td class="tabular">
            {#if host.loss_seconds === null}<span class="dim">
                –
              </span>{:else if host.loss_seconds === 0}{texts.noLoss}{:else}{texts.upTo(
                duration(host.loss_seconds * 1000),
              )}{/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  {#if isLong}<button type="button" class="link" aria-expanded={isOpen} onclick={() => (isOpen = !isOpen)}>
      {isOpen ? texts.fewer : texts.allHosts(hosts.length)}
    </button>{/if}
</div>

<style>
  th,
  td {
    padding: 5px 12px 5px 0;
  }

  tr > :last-child {
    padding-inline-end: 0;
  }

  thead th {
    font-size: 12px;
    line-height: 16px;
    vertical-align: bottom;
  }

  tbody tr {
    border-top: 1px solid var(--line);
  }

  tbody th {
    overflow-wrap: anywhere;
  }

  a {
    margin-inline-end: 6px;
  }

  td[data-fate] {
    font-weight: 650;
  }

  [data-fate='fail_over'] {
    color: var(--good);
  }

  [data-fate='need_a_person'] {
    color: var(--warn-text);
  }

  [data-fate='no_copy'] {
    color: var(--bad);
  }

  @media (max-width: 720px) {
    tbody th span {
      display: block;
    }
  }
</style>
