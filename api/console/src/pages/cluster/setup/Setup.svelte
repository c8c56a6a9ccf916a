<script lang="ts">
  import { tick } from 'svelte';
  import { words } from '../../../words';
  import type { SetupFacts } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { may } from '../../../state/session.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Loading from '../../../components/Loading.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import type { Readiness } from '../../compute/dto';
  import { keep, readKept } from '../../protection/firewall/keep';
  import type { Settings } from '../../protection/firewall/settings';
  import { lazyWithTexts } from '../../servers/guest/lazy';
  import Devices from './Devices.svelte';
  import Done from './Done.svelte';
  import Mode from './Mode.svelte';
  import OwnAddresses from './OwnAddresses.svelte';
  import Phones from './Phones.svelte';
  import Summary from './Summary.svelte';
  import { skipSetup } from './needs';
  import { isFurther, stepsWith, suggestedPorts, UNANSWERED, type Answers, type Step } from './plan';

  const KEY = 'palisade-setup';

  const found = new Resource<SetupFacts>(() => '/setup');
  const current = new Resource<Settings>(() => '/settings/firewall', {
    changedBy: (event) => event.kind === 'settings',
  });
  $effect(() => found.follow());
  $effect(() => current.follow());

  let answers = $state.raw<Answers>({ ...UNANSWERED, ...readKept<Answers>(KEY) });
  let page: HTMLElement | undefined = $state();

  const facts = $derived(found.value);
  const settings = $derived(current.value);
  /** The steps also work if the host fails to say what it found. */
  const ready = $derived(settings !== null && (facts !== null || found.problem !== null));
  const steps = $derived(stepsWith(facts, may));
  const step = $derived(steps.find((name) => name === route.params.get('step')) ?? 'phones');
  const index = $derived(steps.indexOf(step));
  const wanted = $derived(
    settings === null
      ? null
      : {
          ...settings,
          sip_ports: answers.ports ?? suggestedPorts(settings.sip_ports, facts?.listeners ?? []),
          mode: answers.mode ?? settings.mode,
        },
  );

  const further = {
    storage: lazyWithTexts(
      () => import('../hosting-setup/Storage.svelte'),
      ['compute', 'readiness', 'storage'],
    ),
    mail: lazyWithTexts(() => import('../hosting-setup/Mail.svelte'), 'notifications'),
    backups: lazyWithTexts(
      () => import('../hosting-setup/Backups.svelte'),
      ['compute', 'jobs', 'backups', 'repositories', 'safety'],
    ),
    copies: lazyWithTexts(() => import('../hosting-setup/Replicas.svelte'), ['compute', 'safety', 'servers']),
  };
  $effect(() => {
    if (isFurther(step)) void further[step].load();
  });

  const isJudged = $derived(step === 'done' && may('host.read'));
  const readiness = new Polled<Readiness>(() => (isJudged ? '/readiness' : null));
  const gaps = lazyWithTexts(() => import('../../failover/safety/Gaps.svelte'), ['compute', 'safety']);
  $effect(() => readiness.follow());
  $effect(() => {
    if (isJudged) void gaps.load();
  });
  const heading = $derived(
    readiness.value === null
      ? words.setup.questions[step]
      : readiness.value.ok
        ? words.setup.done.allSet
        : words.setup.done.gaps(readiness.value.gaps.length),
  );

  const pathOf = (to: Step | undefined) =>
    route.with({ job: null, step: to === undefined || to === 'phones' ? null : to });

  function answer(part: Partial<Answers>): void {
    answers = { ...answers, ...part };
    keep(KEY, answers);
  }

  /** Goes to the next step, or leads to the first invalid answer. */
  async function go(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    const invalidField = page?.querySelector<HTMLElement>('[aria-invalid="true"]');
    if (invalidField) return invalidField.focus();
    await open(steps[index + 1]);
  }

  async function open(to: Step | undefined): Promise<void> {
    route.go(pathOf(to));
    await tick();
    page?.querySelector<HTMLElement>('h2')?.focus();
  }

  function finish(): void {
    skipSetup();
    answers = UNANSWERED;
    keep(KEY, null);
    void open(steps[index + 1]);
  }
</script>

<PageHeader
  title={words.setup.title}
  about={step === 'done' ? '' : words.setup.step(index + 1, steps.length - 1)}
>
  {#if step !== 'done'}<a class="button plain" href="/" onclick={skipSetup}>
      {isFurther(step) ? words.setup.done.overview : words.setup.skip}
    </a>{/if}
</PageHeader>

{#if current.problem !== null && settings === null}
  <p class="failed" role="alert">
    <ErrorMessage text={current.problem.message} />
    <button type="button" class="button small" onclick={() => current.load()}>{words.blocks.retry}</button>
  </p>
{:else if !ready || settings === null || wanted === null}
  <div class="skeleton" aria-busy="true"></div>
{:else}
  <div class="page" bind:this={page}>
    {#if step !== 'done'}
      <ol aria-label={words.setup.steps}>
        {#each steps.slice(0, -1) as name, at (name)}
          <li class:reached={at <= index}>
            {#if at < index || (at > index && isFurther(name) && isFurther(step))}<a href={pathOf(name)}>
                {words.setup.names[name]}
              </a>
            {:else}<span class:dim={at > index} aria-current={at === index ? 'step' : undefined}>
                {words.setup.names[name]}
              </span>{/if}
          </li>
        {/each}
      </ol>
    {/if}
    <h2 tabindex="-1">{heading}</h2>
    {#if isJudged}
      <Loading resource={readiness} />
      {#if readiness.value?.ok === false && gaps.Component !== null}<div class="gaps">
          <gaps.Component gaps={readiness.value.gaps} />
        </div>{/if}
    {/if}
    {#if isFurther(step)}
      <!-- These steps have forms of their own, which cannot stand within the form below. -->
      {@const { Component } = further[step]}
      {#if Component === null}<div class="skeleton" aria-busy="true"></div>
      {:else}
        <Component>
          {#snippet buttons(isDone: boolean)}
            <div class="buttons">
              <a class="button" href={pathOf(steps[index - 1])}>{words.setup.back}</a>
              <button type="button" class="button" class:main={isDone} onclick={() => open(steps[index + 1])}>
                {isDone ? words.setup.next : words.setup.skipStep}
              </button>
            </div>
          {/snippet}
        </Component>
      {/if}
    {:else}
      <form onsubmit={go} novalidate>
        {#if step === 'phones'}<Phones
            listeners={facts?.listeners ?? []}
            ports={wanted.sip_ports}
            onchange={(ports) => answer({ ports })}
          />
        {:else if step === 'devices'}<Devices devices={facts?.devices ?? []} />
        {:else if step === 'own'}<OwnAddresses {facts} {answers} onchange={answer} />
        {:else if step === 'mode'}<Mode mode={wanted.mode} onchange={(mode) => answer({ mode })} />
        {:else if step === 'summary'}<Summary
            {settings}
            {wanted}
            {facts}
            {answers}
            hrefOf={pathOf}
            ondone={finish}
            onstale={() => current.load()}
          />
        {:else}<Done mode={settings.mode} />{/if}

        {#if step !== 'done' && step !== 'summary'}
          <div class="buttons">
            {#if index > 0}<a class="button" href={pathOf(steps[index - 1])}>{words.setup.back}</a>{/if}
            <button type="submit" class="button main">{words.setup.next}</button>
          </div>
        {/if}
      </form>
    {/if}
  </div>
{/if}

<style>
  .page {
    max-width: 880px;
  }

  ol {
    display: flex;
    flex-wrap: wrap;
    gap: 4px 20px;
    padding-block: 14px;
  }

  li {
    border-top: 2px solid var(--line);
    padding-top: 6px;
    flex: 1 1 0;
    white-space: nowrap;
  }

  .reached {
    border-top-color: var(--accent);
  }

  [aria-current] {
    font-weight: 650;
  }

  h2 {
    margin-block: 12px 6px;
    font-size: 18px;
    line-height: 26px;
  }

  h2:focus {
    outline: none;
  }

  .buttons {
    display: flex;
    gap: 8px;
    margin-top: 24px;
  }

  .gaps {
    margin-bottom: 20px;
  }

  .failed {
    padding-top: 20px;
    color: var(--bad);
  }

  .skeleton {
    height: 240px;
    margin-top: 16px;
    border-radius: var(--round-large);
    background: var(--rail);
  }

  @media (max-width: 720px) {
    /* The number of the step is in the heading of the page. */
    ol {
      display: none;
    }

    .buttons > * {
      flex: 1;
    }
  }
</style>
