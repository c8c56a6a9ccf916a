<!-- The state of a server, a task or a run. The colour only helps to find it. -->
<script lang="ts">
  import { words } from '../../words';

  const { state, isTask = false }: { state: keyof typeof words.compute.states; isTask?: boolean } = $props();

  /** A server runs; a task is at work. */
  const shown = $derived(isTask && state === 'running' ? 'working' : state);
</script>

<span class="nowrap" data-state={shown}>{words.compute.states[shown]}</span>

<style>
  span::before {
    content: '';
    display: inline-block;
    width: 8px;
    height: 8px;
    margin-inline-end: 7px;
    border: 2px solid var(--lamp, var(--accent));
    border-radius: 50%;
    background: var(--lamp);
  }

  [data-state='running'],
  [data-state='passed'],
  [data-state='completed'] {
    --lamp: var(--good);
  }

  [data-state='failed'] {
    --lamp: var(--bad);
    color: var(--bad);
  }

  [data-state='completed_with_errors'],
  [data-state='unknown'] {
    --lamp: var(--warn);
    color: var(--warn-text);
  }

  [data-state='stopped'],
  [data-state='skipped'],
  [data-state='cancelled'],
  [data-state='paused'] {
    --lamp: var(--line-strong);
  }
</style>
