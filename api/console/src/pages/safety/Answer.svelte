<!-- The dashboard's answer to "would we survive?". A cluster that has its defaults and no server shows none. -->
<script lang="ts">
  import { words } from '../../words';
  import { Polled } from '../../state/polled.svelte';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { Readiness } from '../compute/dto';
  import { whyNoDefaults } from './actions';
  import { alertsInWords, backupsInWords, hasServers } from './answer';
  import ByHost from './ByHost.svelte';
  import Gaps from './Gaps.svelte';
  import { laterBalance, laterDefaults } from './later';
  import { capital, summary } from './settings';

  const say = words.safety;
  const answer = new Polled<Readiness>(() => '/readiness', { idleMs: 10_000 });
  $effect(() => answer.follow());

  const value = $derived(answer.value);
  const isHosting = $derived(value !== null && hasServers(value));
  const dialogs = { defaults: laterDefaults(), balance: laterBalance() };
  let open = $state<keyof typeof dialogs | null>(null);
  $effect(() => (open === null ? undefined : void dialogs[open].load()));
</script>

{#if isHosting || value?.defaults.chosen === false || answer.problem !== null}
  <section id="survival" aria-labelledby="survival-title">
    <div class="head">
      <h2 id="survival-title">{say.title}</h2>
      {#if value !== null && isHosting}
        <p>
          {#if value.ok}<strong class="good">{say.yes}</strong> <span class="dim">{say.yesMore}</span>
          {:else}<strong class="warn">{say.no(value.gaps.length)}</strong>{/if}
        </p>
        <div class="actions">
          {#if value.defaults.chosen && may('replication.edit')}<Act
              kind="small"
              refused={whyNoDefaults()}
              onclick={() => (open = 'defaults')}
            >
              {say.changeDefaults}
            </Act>{/if}
          {#if value.hosts.length > 1 && may('vps.takeover')}<Act
              kind="small"
              onclick={() => (open = 'balance')}
            >
              {say.balance}
            </Act>{/if}
        </div>
      {/if}
    </div>
    <Loading of={answer} />
    {#if value?.defaults.chosen === false}
      <div class="notice">
        <p><strong>{say.noDefaults}</strong> {say.noDefaultsMore}</p>
        <Act kind="small" refused={whyNoDefaults()} onclick={() => (open = 'defaults')}>{say.seeSafe}</Act>
      </div>
    {/if}
    {#if value !== null && isHosting}
      <div class="parts">
        <ByHost hosts={value.hosts} />
        <dl>
          <dt class="dim">{say.backups}</dt>
          <dd class:warn={!value.backups.ok}>{backupsInWords(value.backups)}</dd>
          <dt class="dim">{say.alerts}</dt>
          <dd class:warn={!value.alerts.ok}>{alertsInWords(value.alerts, value.gaps)}</dd>
          {#if value.defaults.chosen}
            <dt class="dim">{say.defaults}</dt>
            <dd>{capital(summary(value.defaults))}</dd>
          {/if}
        </dl>
      </div>
      <Gaps gaps={value.gaps} />
    {/if}
  </section>
{/if}
{#if open !== null}
  {@const { Component } = dialogs[open]}
  {#if Component !== null}<Component onclose={() => (open = null)} />{/if}
{/if}

<style>
  section {
    padding-block: 12px 16px;
    border-bottom: 1px solid var(--line);
  }

  .head,
  .actions,
  .notice {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 10px;
  }

  .actions {
    margin-inline-start: auto;
  }

  .notice {
    justify-content: space-between;
    margin-top: 8px;
    padding: 8px 8px 8px 12px;
    border-inline-start: 3px solid var(--accent);
    background: var(--accent-wash);
  }

  .parts {
    display: grid;
    grid-template-columns: minmax(0, 3fr) minmax(0, 2fr);
    align-items: start;
    gap: 12px 48px;
    margin-top: 8px;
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

    .actions {
      margin-inline-start: 0;
    }
  }
</style>
