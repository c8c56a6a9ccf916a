<!-- An attacker's user agent: untrusted text. Known attack tools are bold and have a mark. -->
<script lang="ts">
  import { words } from '../words';
  import { safeText } from '../lib/text';

  const { text, known }: { text: string | null; known: boolean } = $props();

  const shown = $derived(text === null || text === '' ? null : safeText(text));
</script>

{#if shown === null}
  <span class="dim">{words.userAgent.none}</span>
{:else}
  <span class="agent" class:known title={known ? `${words.userAgent.known}: ${shown}` : shown}>
    {#if known}<span class="badge" role="img" aria-label={words.userAgent.known}>
        <svg viewBox="0 0 12 12" width="12" height="12" aria-hidden="true">
          <path d="M6 1v10M1 6h10M2.5 2.5l7 7M9.5 2.5l-7 7" />
        </svg>
      </span>{/if}<bdi>{shown}</bdi>
  </span>
{/if}

<style>
  .agent {
    display: flex;
    align-items: center;
    gap: 6px;
    min-width: 0;
  }

  bdi {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
    min-width: 0;
  }

  .known {
    font-weight: 650;
  }

  .badge {
    flex: none;
    display: inline-flex;
    color: var(--bad);
  }

  path {
    fill: none;
    stroke: currentColor;
    stroke-width: 1.6;
    stroke-linecap: round;
  }
</style>
