<!-- How far a task at work is, and what it waits for. -->
<script lang="ts">
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import type { Task } from './dto';
  import { size, speed } from './units';

  const { task }: { task: Task } = $props();

  const say = words.compute;
  const step = $derived(task.steps[task.steps_done]);
  const share = $derived(task.total_bytes ? Math.min((task.done_bytes ?? 0) / task.total_bytes, 1) : 0);
  const text = $derived(
    [
      step && say.step(task.steps_done + 1, task.steps.length, say.steps[step]),
      task.done_bytes && (task.total_bytes ? say.of(size(task.done_bytes), size(task.total_bytes)) : size(task.done_bytes)),
      task.rate && speed(task.rate.mbps),
      task.attempt > 1 && say.attempt(task.attempt),
      task.idle === null && task.waits_for,
    ]
      .filter(Boolean)
      .join(' · '),
  );
</script>

<progress max={task.steps.length} value={task.steps_done + share} aria-label={say.progress}></progress>
<div class="dim small">{text}</div>
{#if task.idle !== null}<div class="small">{say.callsNow(task.idle.calls)} {say.deadlineAt(shortTime(task.idle.deadline, clock.now))}</div>{/if}

<style>
  progress {
    display: block;
    width: min(240px, 100%);
    height: 12px;
  }
</style>
