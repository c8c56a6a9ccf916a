<!--
  What the death of each host would mean, the gaps with their remedies, and the cluster's defaults.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { Polled } from '../../../state/polled.svelte';
  import { may } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import type { Readiness } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import Remark from '../../compute/Remark.svelte';
  import { lazyWithTexts } from '../../servers/guest/lazy';
  import { whyNoDefaults } from './actions';
  import { alertsInWords, backupsInWords, hasServers } from './answer';
  import ByHost from './ByHost.svelte';
  import Gaps from './Gaps.svelte';
  import { lazyBalance, lazyDefaults } from './lazy';
  import Names from './Names.svelte';
  import { capital, summary } from './settings';

  const texts = words.safety;
  const answer = new Polled<Readiness>(() => '/readiness', { idleMs: 10_000 });
  $effect(() => answer.follow());

  const value = $derived(answer.value);
  const isHosting = $derived(value !== null && hasServers(value));
  const dialogs = { defaults: lazyDefaults(), balance: lazyBalance() };
  let open = $state<keyof typeof dialogs | null>(null);
  $effect(() => {
    if (open !== null) void dialogs[open].load();
  });
  const fraud = lazyWithTexts(() => import('../../servers/calls/OpenToFraud.svelte'), 'calls');
  $effect(() => {
    if (isHosting) void fraud.load();
  });
</script>

<PageHeader title={words.titles.failover}>
  {#if isHosting && (value?.hosts.length ?? 0) > 1 && may('vps.takeover')}<ActionButton
      onclick={() => (open = 'balance')}
    >
      {texts.balance}
    </ActionButton>{/if}
  {#if value !== null && may('replication.edit')}<ActionButton
      kind="main"
      refused={whyNoDefaults()}
      onclick={() => (open = 'defaults')}
    >
      {texts.changeDefaults}
    </ActionButton>{/if}
</PageHeader>

<Loading resource={answer} />
{#if value !== null}
  <Section title={texts.title}>
    {#if !isHosting}<EmptyState text={texts.noServers} help={texts.noServersHelp} />
    {:else if value.ok}<p>
        <strong class="good">{texts.yes}</strong> <span class="dim">{texts.yesHelp}</span>
      </p>
    {:else}<p><strong class="warn">{texts.no(value.gaps.length)}</strong></p>{/if}
    <Gaps gaps={value.gaps} />
    {#each value.left_to_majority as { reason, detail, servers } (detail)}
      <Remark tone="plain">
        <p>{texts.leftToMajority} {texts.fenceReasons[reason]}</p>
        <Names names={servers} />
      </Remark>
    {/each}
    {#if value.long_registrations.length > 0}
      <Remark tone="plain">
        <p>{texts.longRegistrations}</p>
        <Names names={value.long_registrations} />
      </Remark>
    {/if}
    <div class="parts">
      {#if isHosting}<ByHost hosts={value.hosts} />{/if}
      <dl>
        <dt class="dim">{texts.backups}</dt>
        <dd class:warn={!value.backups.ok}>{backupsInWords(value.backups)}</dd>
        <dt class="dim">{texts.alerts}</dt>
        <dd class:warn={!value.alerts.ok}>{alertsInWords(value.alerts, value.gaps)}</dd>
        <dt class="dim">{texts.defaults}</dt>
        <dd>{capital(summary(value.defaults))}</dd>
      </dl>
    </div>
  </Section>
  {#if isHosting && fraud.Component !== null}<fraud.Component open={value.open_to_fraud} />{/if}
{/if}
{#if open !== null}
  {@const { Component } = dialogs[open]}
  {#if Component !== null}<Component onclose={() => (open = null)} />{/if}
{/if}

<style>
  .parts {
    display: grid;
    grid-template-columns: minmax(0, 3fr) minmax(0, 2fr);
    align-items: start;
    gap: 12px 48px;
    margin-top: 24px;
  }

  dl {
    display: grid;
    grid-template-columns: auto minmax(0, 1fr);
    gap: 8px 16px;
    padding-top: 4px;
    overflow-wrap: anywhere;
  }

  .good {
    color: var(--good);
  }

  .warn {
    color: var(--warn-text);
  }

  @media (max-width: 1100px) {
    .parts {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
