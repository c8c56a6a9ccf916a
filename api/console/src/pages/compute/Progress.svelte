<!-- How far a task at work is, and what it waits for. -->
<script lang="ts">
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { showsPast } from '../../state/past.svelte';
  import { progressText, waitOf } from './progress';
  import type { Task } from './dto';
  import Reason from './Reason.svelte';

  const { task }: { task: Task } = $props();

  const texts = words.compute;
  const share = $derived(task.total_bytes ? Math.min((task.done_bytes ?? 0) / task.total_bytes, 1) : 0);
</script>

{#if !showsPast()}<progress
    max={task.steps.length}
    value={task.steps_done + share}
    aria-label={texts.progress}
  ></progress>{/if}
<div class="dim small">{progressText(task)}</div>
{#if task.idle !== null}<div class="small">
    {showsPast() ? '' : texts.callsNow(task.idle.calls)}
    {texts.deadlineAt(shortTime(task.idle.deadline, clock.now))}
  </div>
{:else if task.waits_for !== null}<div class="small">
    <Reason {...waitOf(task, clock.now)} />
  </div>{/if}

<style>
  progress {
    display: block;
    width: min(240px, 100%);
    height: 12px;
  }
</style>
