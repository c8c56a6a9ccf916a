<!-- All that is known of one attack, and where it leads. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Attack } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { may } from '../../../state/session.svelte';
  import { term } from './query';

  const { attack }: { attack: Attack } = $props();

  const texts = words.attackLog;
  /** The settings that applied at the host when it saw the attack. */
  const then = $derived([
    [texts.geo, attack.geo_protection === null ? null : attack.geo_protection ? texts.geoOn : texts.geoOff],
    [texts.version, attack.host_version],
    [texts.kernel, attack.host_kernel],
  ] as const);
  const find = (field: string, value: string) => `/attacks?q=${encodeURIComponent(term(field, value))}`;
  /** The sensor asked for no block of this password guessing, which names several accounts. */
  const isSpared = $derived(
    attack.sanction === 'observe' &&
      ['bad-registrations', 'slow-guessing', 'very-slow-guessing'].includes(attack.rule),
  );
</script>

<dl>
  <div>
    <dt>{texts.seenBy}</dt>
    <dd>
      {#if attack.host.name === ''}{texts.removedHost(attack.host.id)}
      {:else}<a class="mono" href={find('host', attack.host.name)}>{attack.host.name}</a>{/if}
    </dd>
  </div>
  {#each then as [name, value] (name)}
    <div>
      <dt title={texts.thenTitle}>{name}</dt>
      <dd class:dim={value === null}>{safeText(value ?? texts.unknown)}</dd>
    </div>
  {/each}
  <div>
    <dt>{texts.rule}</dt>
    <dd>
      <a href={find('rule', attack.rule)}>{words.rules[attack.rule]}</a>
      <span class="dim small more" title={words.evidenceTitle[attack.evidence]}>
        {words.evidence[attack.evidence]}
      </span>
    </dd>
  </div>
  <div>
    <dt title={texts.doneTitle}>{texts.done}</dt>
    <dd>
      {texts.sanctions[attack.sanction]}
      {#if isSpared}<span class="dim small more">
          {attack.evidence === 'unproven' ? texts.sparedForged : texts.spared}
        </span>{/if}
      <a class="small more" href="/ip/{attack.source}">{texts.verdict}</a>
    </dd>
  </div>
  <div>
    <dt title={texts.countedTitle}>{texts.counted}</dt>
    <dd>{texts.times(attack.count)}</dd>
  </div>
  {#if attack.account !== ''}
    <div>
      <dt>{texts.account}</dt>
      <dd>
        <a class="mono" href={find('account', attack.account)}><bdi>{safeText(attack.account)}</bdi></a>
      </dd>
    </div>
  {/if}
  <div>
    <dt>{texts.ports}</dt>
    <dd>{texts.portsFromTo(attack.source_port, attack.victim_port)}</dd>
  </div>
  {#if may('log.read')}
    <div>
      <dt>{words.titles.events}</dt>
      <dd><a href="/events?since={attack.log_index}&until={attack.log_index}">{texts.event}</a></dd>
    </div>
  {/if}
  {#if attack.line !== ''}
    <div class="line">
      <dt>{texts.line}</dt>
      <dd class="mono"><bdi>{safeText(attack.line)}</bdi></dd>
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
