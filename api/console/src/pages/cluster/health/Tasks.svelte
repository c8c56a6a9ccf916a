<!-- The background tasks of this host: those with a problem first, the others on request. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Page } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import type { components } from '$openapi';
  import { Resource } from '../../../state/resource.svelte';
  import HostText from '../../../components/HostText.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';

  type Task = components['schemas']['Task'];

  const texts = words.health;
  const EVERY_MS = 10_000;
  const tasks = new Resource<Page<Task>>(() => '/tasks', { every: EVERY_MS });
  $effect(() => tasks.follow());

  const all = $derived(tasks.value?.items ?? []);
  const failing = $derived(all.filter((task) => task.problem !== null));
  const others = $derived(all.filter((task) => task.problem === null));

  function result(task: Task): string {
    if (task.activity === 'standby') return texts.standby;
    if (task.activity === 'running') return texts.running;
    return task.last_run === null ? '–' : texts.fine;
  }
</script>

{#snippet table(rows: Task[], label: string)}
  <table class="rows" aria-label={label}>
    <thead><tr><th>{texts.task}</th><th>{texts.lastRun}</th><th>{texts.result}</th></tr></thead>
    <tbody>
      {#each rows as task (task.name)}
        <tr>
          <th scope="row" class="first name" title={task.name}>{texts.taskNames[task.name] ?? task.name}</th>
          <td class="run">
            {#if task.last_run === null}<span class="dim">{texts.noRun}</span>{:else}<Timestamp
                at={task.last_run}
              />{/if}
          </td>
          <td class="wide" class:bad={task.problem !== null}>
            {#if task.problem === null}{result(task)}{:else}<HostText text={safeText(task.problem)} />{/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/snippet}

<section>
  <h2>{texts.tasks}</h2>
  {#if tasks.problem !== null}
    <p class="bad" role="alert"><ErrorMessage text={tasks.problem.message} /></p>
  {:else if tasks.value !== null}
    <p class:bad={failing.length > 0} class:dim={failing.length === 0}>
      {failing.length > 0 ? texts.tasksFailing(failing.length) : texts.tasksFine(all.length)}
    </p>
    {#if failing.length > 0}{@render table(failing, texts.tasksFailing(failing.length))}{/if}
    {#each others as { name, progress } (name)}
      {#if progress !== null}
        <p>{texts.taskNames[name] ?? name}: <HostText text={safeText(progress)} /></p>
      {/if}
    {/each}
    <details>
      <summary>{texts.allTasks}</summary>
      {@render table(others, texts.allTasks)}
    </details>
  {/if}
</section>

<style>
  section {
    margin-bottom: 32px;
  }

  @media (min-width: 721px) {
    .name {
      width: 30%;
    }

    .run {
      width: 20%;
    }
  }

  .bad {
    color: var(--bad);
    overflow-wrap: anywhere;
  }

  summary {
    width: fit-content;
    padding-block: 6px;
    color: var(--accent);
    cursor: pointer;
  }
</style>
