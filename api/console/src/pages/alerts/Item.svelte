<!--
  Something that is wrong, as an item of a list: its headline, the advice, details, and what can be
  done.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../words';
  import type { Alert } from '../../lib/dto';

  interface Props {
    severity: Alert['severity'];
    isSilenced?: boolean;
    headline: string;
    advice: string;
    actions: Snippet;
    children?: Snippet;
    /** It is shown below the actions, over the whole width. */
    below?: Snippet | undefined;
  }

  const { severity, isSilenced = false, headline, advice, actions, children, below }: Props = $props();
</script>

<li data-severity={isSilenced ? 'silenced' : severity}>
  <div class="text">
    <p>
      <span class="unseen">{words.alerts.severities[severity]}:</span> <strong>{headline}</strong>
      {advice}
    </p>
    {@render children?.()}
  </div>
  <div class="actions">{@render actions()}</div>
  {#if below}<div class="text below">{@render below()}</div>{/if}
</li>

<style>
  li {
    position: relative;
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 24px;
    margin-top: 4px;
    padding: 8px 8px 8px 12px;
    border-inline-start: 3px solid var(--line-strong);
  }

  [data-severity='warning'] {
    border-color: var(--warn);
  }

  [data-severity='critical'] {
    border-color: var(--bad);
    background: var(--bad-wash);
  }

  [data-severity='silenced'] {
    color: var(--dim);
  }

  .text {
    display: grid;
    gap: 2px;
    flex: 1 1 360px;
    min-width: 0;
    overflow-wrap: anywhere;
  }

  .below {
    flex-basis: 100%;
  }

  .actions {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 8px;
  }
</style>
