<!-- How far an action for many servers is: the failed ones first, each with its reason. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { translateError } from '../../lib/error-text';
  import { Polled } from '../../state/polled.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Dialog from '../../components/Dialog.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { Batch } from '../compute/dto';
  import { reasonOf, type Failure } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import State from '../compute/State.svelte';
  import Pagination, { pageIn } from '../compute/Pagination.svelte';
  import { runAction } from '../compute/writes';
  import UpdateOutput from './UpdateOutput.svelte';

  const { id, onclose }: { id: string; onclose: () => void } = $props();

  const PER = 8;
  const LAMPS = {
    waiting: 'stopped',
    running: 'working',
    done: 'completed',
    failed: 'failed',
    cancelled: 'cancelled',
  } as const;
  const texts = words.batches;
  const path = $derived(`/vps-batches/${encodeURIComponent(id)}`);
  const polled = new Polled<Batch>(() => `${path}?per=${PER}&page=${pageIn('rows')}`, {
    isBusy: ({ state }) => state === 'running',
  });
  /** The last answer stays while the next page loads, so that the pager keeps the focus. */
  let batch = $state.raw<Batch | null>(null);
  $effect(() => polled.follow());
  $effect(() => {
    if (polled.value !== null) batch = polled.value;
  });

  function stepOf({ task_kind: kind, step }: NonNullable<Batch['rows'][number]['update']>): string {
    if (kind === 'rollback') return texts.steps.rollback;
    if (step === 'await_rollback') return texts.steps.failed;
    if (step === 'run_command') return texts.steps.command;
    if (step === 'await_service') return texts.steps.service;
    return step === 'snapshot' ? texts.steps.snapshot : texts.steps.waiting;
  }

  /** In English, the host's own text is enough. */
  const refusalOf = (refusal: Failure) => ({
    ...reasonOf(refusal),
    text: translateError({ ...words.errors, withDetail: (lead) => lead }, refusal.code ?? '', ''),
  });
</script>

<Dialog title={batch === null ? words.compute.progress : texts.titles[batch.action](batch.total)} {onclose}>
  {#if batch === null || polled.problem !== null}<Loading resource={polled} />{/if}
  {#if batch !== null}
    <progress
      max={batch.total}
      value={batch.total - batch.waiting - batch.running}
      aria-label={words.compute.progress}
    ></progress>
    <p role="status"><strong>{texts.tally(batch.done, batch.total, batch.failed)}</strong></p>
    <p class="dim small">
      {batch.program && batch.failed > 0 && batch.cancelled > 0 ? texts.stopped : texts.endings[batch.state]}
    </p>
    <ul>
      {#each batch.rows as { vps: server, state, refusal, problem, update } (server.id)}
        <li>
          <a href="/servers/{server.id}?part=tasks">{server.name}</a>
          <State
            state={LAMPS[state]}
            text={state === 'waiting' ? texts.waiting : words.compute.states[LAMPS[state]]}
          />
          {#if update?.step}<p class="dim small">{stepOf(update)}</p>
          {:else if problem}<p class="small">
              <Reason {...reasonOf(problem)} {...update && { text: texts.notUpdated }} />
            </p>
          {:else if refusal}<p class="small"><Reason {...refusalOf(refusal)} /></p>{/if}
          {#if update?.changed_nothing}<p class="dim small">{texts.changedNothing}</p>{/if}
          {#if update?.has_output && may('vps.enter')}<UpdateOutput path="{path}/outputs/{server.id}" />{/if}
        </li>
      {/each}
    </ul>
    <Pagination name="rows" total={batch.total} per={PER} />
  {/if}
  <div class="buttons">
    {#if batch?.waiting}<ActionButton
        onclick={() => runAction(id, texts.endings.cancelled, () => api.write('POST', `${path}/cancel`))}
      >
        {texts.cancel}
      </ActionButton>{/if}
    <button type="button" class="button main" onclick={onclose}>{texts.close}</button>
  </div>
</Dialog>

<style>
  progress {
    width: 100%;
  }

  ul {
    margin-top: 12px;
  }

  li {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    gap: 2px 16px;
    padding-block: 7px;
    border-top: 1px solid var(--line);
    overflow-wrap: anywhere;
  }

  li p {
    grid-column: 1 / -1;
  }

  .buttons {
    display: flex;
    justify-content: flex-end;
    gap: 8px;
    margin-top: 16px;
  }
</style>
