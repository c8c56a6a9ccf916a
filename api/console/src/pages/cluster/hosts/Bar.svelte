<!-- How much of a host's processors, memory or fullest pool is taken. -->
<script lang="ts">
  import { words } from '../../../words';
  import { size } from '../../compute/units';
  import { FILLS, fullestPool, type Measure, type Usage } from './usage';

  const { usage, measure }: { usage: Usage | undefined; measure: Measure } = $props();

  const TIGHT = 85;
  const texts = words.hosts;
  const fill = $derived(usage === undefined ? null : FILLS[measure](usage));
</script>

{#if usage === undefined || fill === null}
  <div class="dim">{usage?.active === false ? texts.unknown : '–'}</div>
{:else}
  {@const percent = Math.round((100 * fill.used) / fill.max)}
  <div
    class="tabular"
    class:tight={percent >= TIGHT}
    title={measure === 'pool' ? fullestPool(usage)?.name : undefined}
  >
    {percent}&nbsp;%
    <div class="bar" aria-hidden="true"><div style:width="{Math.min(percent, 100)}%"></div></div>
    <div class="dim small nowrap">
      {#if measure !== 'processor'}{texts.free(
          size(Math.max(fill.max - fill.used, 0)),
        )}{:else if usage.processors !== null}{texts.cores(usage.processors)}{/if}
    </div>
  </div>
{/if}

<style>
  .bar {
    height: 6px;
    min-width: 64px;
    margin-block: 2px 4px;
    overflow: hidden;
    border-radius: 3px;
    background: var(--line);
  }

  .bar div {
    height: 100%;
    background: var(--accent);
  }

  .tight {
    color: var(--warn-text);
    font-weight: 600;
  }

  .tight .bar div {
    background: var(--warn);
  }

  .small {
    font-weight: 400;
  }
</style>
