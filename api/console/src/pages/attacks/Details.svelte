<!-- All that is known of one attack, and where it leads. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Attack } from '../../lib/dto';
  import { formatNumber } from '../../lib/format';
  import { visible } from '../../lib/text';
  import { hosts } from '../../state/cluster.svelte';
  import { term } from './query';

  const { attack }: { attack: Attack } = $props();

  const host = $derived(hosts.cluster?.hosts.find(({ id }) => id === attack.host.id));
  const find = (field: string, value: string) => `/attacks?q=${encodeURIComponent(term(field, value))}`;
  /** Guessing for which the sensor asked no block. It names several accounts. */
  const isSpared = $derived(attack.sanction === 'observe' && ['bad-registrations', 'slow-guessing', 'very-slow-guessing'].includes(attack.rule));
</script>

<dl>
  <div>
    <dt>{words.attackLog.seenBy}</dt>
    <dd>
      {#if attack.host.name === ''}{words.attackLog.removedHost(attack.host.id)}
      {:else}<a class="mono" href={find('host', attack.host.name)}>{attack.host.name}</a>{/if}
      {#if host !== undefined}<span class="dim small more">{words.attackLog.versions(host.version, host.kernel)}</span>{/if}
    </dd>
  </div>
  <div>
    <dt>{words.attackLog.rule}</dt>
    <dd>
      <a href={find('rule', attack.rule)}>{words.rules[attack.rule]}</a>
      <span class="dim small more" title={words.evidenceTitle[attack.evidence]}>{words.evidence[attack.evidence]}</span>
    </dd>
  </div>
  <div>
    <dt title={words.attackLog.doneTitle}>{words.attackLog.done}</dt>
    <dd>
      {words.attackLog.sanctions[attack.sanction]}
      {#if isSpared}<span class="dim small more">{attack.evidence === 'unproven' ? words.attackLog.sparedForged : words.attackLog.spared}</span>{/if}
      <a class="small more" href="/ip/{attack.source}">{words.attackLog.verdict}</a>
    </dd>
  </div>
  <div>
    <dt title={words.attackLog.countedTitle}>{words.attackLog.counted}</dt>
    <dd>{words.attackLog.times(attack.count)}</dd>
  </div>
  {#if attack.account !== ''}
    <div>
      <dt>{words.attackLog.account}</dt>
      <dd><a class="mono" href={find('account', attack.account)}><bdi>{visible(attack.account)}</bdi></a></dd>
    </div>
  {/if}
  <div>
    <dt>{words.attackLog.ports}</dt>
    <dd>{words.attackLog.portsFromTo(attack.source_port, attack.victim_port)}</dd>
  </div>
  <div>
    <dt>{words.attackLog.entry}</dt>
    <dd><a class="figures" href="/events?since={attack.log_index}&until={attack.log_index}">{formatNumber(attack.log_index)}</a></dd>
  </div>
  {#if attack.line !== ''}
    <div class="line">
      <dt>{words.attackLog.line}</dt>
      <dd class="mono"><bdi>{visible(attack.line)}</bdi></dd>
    </div>
  {/if}
</dl>

<style>
  dl {
    display: flex;
    flex-wrap: wrap;
    gap: 12px 32px;
    padding: 4px 0 14px 28px;
  }

  dl > div {
    max-width: 100%;
  }

  dt {
    color: var(--dim);
    font-size: 12px;
    line-height: 16px;
  }

  dd {
    overflow-wrap: anywhere;
  }

  .more {
    display: block;
  }

  .line {
    flex-basis: 100%;
  }

  @media (max-width: 720px) {
    dl {
      padding-inline-start: 0;
    }
  }
</style>
