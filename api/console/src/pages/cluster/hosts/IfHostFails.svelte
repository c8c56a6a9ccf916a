<!-- What would become of a host's servers if it died now. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Usage } from './usage';

  const { usage }: { usage: Usage | undefined } = $props();

  const texts = words.hosts;
</script>

{#if usage === undefined || usage.health.servers === 0}
  <div class="dim">–</div>
{:else}
  {@const {
    id,
    no_copy: lost,
    need_a_person: waiting,
    fail_over: safe,
    switched_off: off,
  } = usage.if_it_dies}
  {#if lost > 0}<a class="bad" href="/servers?host={id}&only=no_copy">{texts.noReplica(lost)}</a>{/if}
  {#if waiting > 0}<a class="warn" href="/recovery">{texts.wait(waiting)}</a>{/if}
  {#if safe > 0}<div class="good">{texts.failOver(safe)}</div>{/if}
  {#if off > 0}<div class="dim small">{texts.off(off)}</div>{/if}
{/if}

<style>
  a {
    display: block;
    padding-block: 2px;
  }

  .bad {
    color: var(--bad);
  }

  .warn {
    color: var(--warn-text);
  }

  .good {
    color: var(--good);
  }
</style>
