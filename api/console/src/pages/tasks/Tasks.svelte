<!-- The tasks of all servers or of one: those at work first, then the newest. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import Timestamp from '../../components/Timestamp.svelte';
  import type { Task } from '../compute/dto';
  import { findings } from '../compute/ending';
  import EmptyState from '../compute/EmptyState.svelte';
  import Progress from '../compute/Progress.svelte';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import State from '../compute/State.svelte';
  import Pagination, { pageIn } from '../compute/Pagination.svelte';
  import { took } from '../compute/units';
  import { runAction, mayAct } from '../compute/writes';

  /** With a `filter` the list fills a page, which then provides the heading. */
  const {
    server = null,
    per,
    filter,
  }: { server?: string | null; per: number; filter?: api.Params } = $props();

  const texts = words.compute;
  const tasks = new Polled<Page<Task>>(
    () => `/vps-tasks${api.query({ ...filter, vps: server, per, page: pageIn('tasks') })}`,
    {
      isBusy: ({ items }) => items.some((task) => task.state === 'running' || task.cleaning_up),
    },
  );
  $effect(() => tasks.follow());

  const subjectOf = (task: Task) => task.vps?.name ?? task.image ?? task.repository ?? task.pool;
  /** A site takes a server over by restoring it. */
  const kindOf = ({ automatic, kind, site }: Task) =>
    automatic ? texts.failover : texts.kinds[kind === 'restore' && site ? 'takeover' : kind];
  const targetOf = ({ kind, host, to, site, repository }: Task) =>
    to !== null && to.id !== host.id
      ? to.name
      : kind === 'replicate'
        ? site
        : kind === 'backup'
          ? repository
          : null;
  const nameOf = (task: Task) => `${kindOf(task)} ${subjectOf(task)}`;
  const cancel = (task: Task) =>
    runAction(subjectOf(task), `${nameOf(task)}: ${texts.states.cancelled.toLowerCase()}.`, () =>
      api.write('POST', `/vps-tasks/${task.id}/cancel`),
    );
</script>

{#snippet list()}
  <Loading resource={tasks} />
  {#if tasks.value?.total === 0}
    <EmptyState text={Object.values(filter ?? {}).some(Boolean) ? words.blocks.nothing : texts.noTasks} />
  {:else if tasks.value !== null}
    <table class="rows" aria-label={texts.tasks}>
      <thead>
        <tr>
          <th>{texts.task}</th><th>{texts.state}</th><th>{texts.host}</th><th>{texts.started}</th><th>
            {texts.duration}
          </th><th><span class="unseen">{words.blocks.actions}</span></th>
        </tr>
      </thead>
      <tbody>
        {#each tasks.value.items as task (task.id)}
          <tr>
            <th scope="row" class="wide">
              {kindOf(task)}
              <strong>
                {#if server === null && task.vps && task.kind !== 'delete'}<a href="/servers/{task.vps.id}">
                    {task.vps.name}
                  </a>{:else}{subjectOf(task)}{/if}
              </strong>
              <div class="dim small">{task.by === 'system' ? texts.automatic : task.by}</div>
            </th>
            <td class="wide state">
              {#if task.state === 'running'}<Progress {task} />{:else}<State state={task.state} />{/if}
              {#if task.problem !== null}<div class="small problem">
                  <Reason {...reasonOf(task.problem)} />
                </div>{/if}
              <div class="dim small">
                {[...findings(task), task.cancelled_by, task.cleaning_up && texts.cleaning]
                  .filter(Boolean)
                  .join(' ')}
              </div>
            </td>
            <td class="nowrap">{task.host.name}{targetOf(task) ? ` → ${targetOf(task)}` : ''}</td>
            <td><Timestamp at={task.started_at} /></td>
            <td class="tabular nowrap" data-label={texts.duration}>{took(task.duration_ms)}</td>
            <td class="act">
              {#if task.can_cancel && mayAct('vps.operate')}<ActionButton
                  kind="small"
                  label={texts.named(texts.cancel, nameOf(task))}
                  onclick={() => cancel(task)}
                >
                  {texts.cancel}
                </ActionButton>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Pagination name="tasks" total={tasks.value.total} {per} />
  {/if}
{/snippet}

{#if filter === undefined}<Section title={texts.tasks}>{@render list()}</Section>{:else}{@render list()}{/if}

<style>
  .state {
    width: 38%;
    overflow-wrap: anywhere;
  }

  .problem {
    color: var(--bad);
  }
</style>
