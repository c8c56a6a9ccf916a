<!-- A time, relative and absolute. -->
<script lang="ts">
  import { ago, fullTime, shortTime } from '../lib/format';
  import { clock } from '../state/clock.svelte';

  const { at, stacked = false }: { at: string; stacked?: boolean } = $props();
</script>

<time class:stacked datetime={at} title={fullTime(at)}>
  <span class="nowrap">{ago(at, clock.now)}</span>
  <span class="nowrap dim small tabular">{shortTime(at, clock.now)}</span>
</time>

<style>
  time {
    display: inline-flex;
    align-items: baseline;
    gap: 6px;
  }

  .stacked {
    flex-direction: column;
    gap: 0;
  }
</style>
