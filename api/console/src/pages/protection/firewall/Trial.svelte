<!--
  A choice of countries that could lock a user out applies for two minutes, unless it is confirmed.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { duration, instant } from '../../../lib/countdown';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { may } from '../../../state/session.svelte';

  const { until, onkeep }: { until: string; onkeep: () => void } = $props();

  const left = $derived(instant(until) - clock.now);
</script>

<section aria-label={words.firewall.trial.label}>
  <p>
    <strong>{words.firewall.trial.label}</strong>
    <span class="tabular">
      {left > 0 ? words.firewall.trial.left(duration(left)) : words.firewall.trial.over}
    </span>
  </p>
  {#if left > 0}
    {#if may('settings.edit')}
      <button
        type="button"
        class="button main"
        aria-disabled={hosts.writesRefused !== null}
        title={hosts.writesRefused}
        onclick={() => hosts.writesRefused === null && onkeep()}
      >
        {words.firewall.trial.keep}
      </button>
    {/if}
    <span class="dim">{words.firewall.trial.byItself}</span>
  {/if}
</section>

<style>
  section {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px 14px;
    margin-top: 12px;
    padding: 10px 14px;
    border-inline-start: 3px solid var(--warn);
    background: var(--warn-wash);
  }
</style>
