<!-- The state of a server, a task or a run. The colour only helps to find it. -->
<script lang="ts">
  import { words } from '../../words';

  interface Props {
    state: keyof typeof words.compute.states;
    isTask?: boolean;
    /** It replaces the state's own colour. */
    tone?: 'warn' | 'bad' | undefined;
    /** It replaces the state's own name. */
    text?: string;
  }

  const { state, isTask = false, tone, text }: Props = $props();

  /** The state `running` has a different text for a task than for a server. */
  const shown = $derived(isTask && state === 'running' ? 'working' : state);
</script>

<span class="nowrap" data-state={tone ?? shown}>{text ?? words.compute.states[shown]}</span>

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

  [data-state='answering'],
  [data-state='passed'],
  [data-state='completed'] {
    --lamp: var(--good);
  }

  [data-state='bad'],
  [data-state='failed'] {
    --lamp: var(--bad);
    color: var(--bad);
  }

  [data-state='running'] {
    --lamp: var(--dim);
  }

  [data-state='warn'],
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
