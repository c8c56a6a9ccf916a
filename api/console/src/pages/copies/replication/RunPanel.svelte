<!-- A run and its tasks, at the side of the page. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Loading from '../../../components/Loading.svelte';
  import { fallbackOf } from '../../compute/progress';
  import type { Job, RunWithTasks, Task } from '../../compute/dto';
  import LowRate from '../../compute/LowRate.svelte';
  import Progress from '../../compute/Progress.svelte';
  import { reasonOf } from '../../compute/reason';
  import Reason from '../../compute/Reason.svelte';
  import Remark from '../../compute/Remark.svelte';
  import State from '../../compute/State.svelte';
  import { size, speed, took } from '../../compute/units';
  import { runAction, mayAct } from '../../compute/writes';
  import { rateOf } from './rate';

  const { job, id }: { job: Job; id: string } = $props();

  const texts = words.jobs;
  const computeTexts = words.compute;
  const heading = $props.id();
  const details = new Polled<RunWithTasks>(() => `/schedules/${job.name}/runs/${encodeURIComponent(id)}`, {
    isBusy: ({ run }) => run.state === 'running',
  });
  $effect(() => details.follow());

  let dialog: HTMLDialogElement | undefined;
  $effect(() => dialog?.showModal());

  const cancel = (task: Task) =>
    runAction(task.id, `${task.vps?.name}: ${computeTexts.states.cancelled.toLowerCase()}.`, () =>
      api.write('POST', `/vps-tasks/${task.id}/cancel`),
    );
</script>

{#snippet taskItem(task: Task)}
  {@const rate = rateOf(job, task)}
  <li>
    <div class="line">
      <strong>{task.vps?.name}</strong>
      {#if task.sync !== null}<span class="mono" title={texts.syncs[task.sync]}>
          {task.sync === 'full' ? 'FULL' : 'INCR'}
        </span>{/if}
      <span class="dim tabular">{shortTime(task.started_at, clock.now)}</span>
      <span class="end"><State state={task.state} isTask /></span>
      {#if task.can_cancel && mayAct('vps.operate')}<ActionButton
          kind="small"
          label={computeTexts.named(computeTexts.cancel, task.vps?.name ?? '')}
          onclick={() => cancel(task)}
        >
          {computeTexts.cancel}
        </ActionButton>{/if}
    </div>
    {#if task.state === 'running'}<Progress {task} />{/if}
    <Facts
      facts={[
        [computeTexts.addresses(task.addresses.length), task.addresses.join(', ')],
        [computeTexts.memory, task.memory_bytes === null ? null : size(task.memory_bytes)],
        [computeTexts.template, task.template],
        [texts.data, rate && size(rate.bytes)],
        [texts.rate, rate && speed(rate.mbps)],
        [computeTexts.duration, took(task.duration_ms)],
        [texts.resumed, task.resumed_from > 0 ? size(task.resumed_from) : null],
      ]}
    />
    {#if task.problem !== null}<Remark tone="bad">
        <strong>{texts.error}:</strong>
        <Reason {...reasonOf(task.problem)} />
      </Remark>{/if}
    {#if task.fallback_reason !== null}<Remark tone="plain">
        <Reason {...fallbackOf(task)} />
      </Remark>{/if}
    <LowRate {rate} text={texts.lowTask} />
  </li>
{/snippet}

<dialog aria-labelledby={heading} bind:this={dialog} onclose={() => route.filter({ run: null })}>
  <div class="line">
    <h2 id={heading}>{texts.details[job.kind]}</h2>
    <span class="dim">{job.name}</span>
    <button type="button" class="button small end" onclick={() => dialog?.close()}>{words.nav.close}</button>
  </div>
  <Loading resource={details} />
  {#if details.value !== null}
    {@const { run, tasks } = details.value}
    {@const rate = rateOf(job, run)}
    <p class="state" role="status"><State state={run.state} isTask /></p>
    {#if run.skipped_because !== null}<Remark tone="plain">{texts.skips[run.skipped_because]}</Remark>{/if}
    <LowRate {rate} text={texts.low[job.kind]} />
    <Facts
      facts={[
        [texts.startTime, shortTime(run.started_at, clock.now)],
        [computeTexts.duration, took(run.duration_ms)],
        [texts.data, size(run.bytes)],
        [texts.rate, rate && speed(rate.mbps)],
        [texts.cycleId, run.id],
        [texts.missed, run.missed > 0 ? String(run.missed) : null],
      ]}
    />
    <h3>
      {computeTexts.tasks} <span class="dim">{texts.tally(run.completed, run.failed, run.waiting)}</span>
    </h3>
    {#if job.follows_defaults && run.completed > tasks.filter(({ state }) => state === 'completed').length && job.kind === 'replication'}<p
        class="dim"
      >
        {texts.routine}
      </p>{/if}
    <ul>
      {#each tasks as task (task.id)}{@render taskItem(task)}{/each}
    </ul>
  {/if}
</dialog>

<style>
  dialog {
    width: min(600px, 100vw);
    max-width: none;
    height: 100dvh;
    max-height: none;
    margin: 0 0 0 auto;
    border-width: 0 0 0 1px;
    border-radius: 0;
  }

  .line {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 12px;
    overflow-wrap: anywhere;
  }

  .end {
    margin-inline-start: auto;
  }

  h2,
  .state {
    font-size: 16px;
  }

  .state {
    margin-top: 16px;
  }

  h3 {
    margin: 28px 0 8px;
    font-size: 14px;
  }

  h3 span {
    margin-inline-start: 6px;
    font-weight: 400;
  }

  li {
    padding-block: 12px;
    border-top: 1px solid var(--line);
  }
</style>
