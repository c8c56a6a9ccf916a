<!-- What adding these lines would do: how many are new, changed and left out, and why. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import { leftOut, type Imported } from './file';

  /** `note` says more about what is new. */
  const { found, note = '' }: { found: Imported; note?: string } = $props();

  const texts = words.lists.effect;
  const missing = $derived(leftOut(found));
  const parts = $derived(
    [
      { n: found.new, text: texts.new },
      { n: found.changed, text: texts.changed },
      { n: found.unchanged, text: texts.unchanged },
      { n: missing, text: texts.leftOut },
    ].filter(({ n }) => n > 0),
  );
</script>

<div class="effect">
  <p role="status"><strong class="tabular">{parts.map((part) => part.text(part.n)).join(' · ')}</strong></p>
  {#if note !== ''}<p class="dim small">{note}</p>{/if}
  {#if found.would_lock_out}<p class="warn">
      {found.server === null ? texts.lockOut : texts.server(safeText(found.server.name))}
    </p>{/if}
  {#if missing > 0}
    {#if missing > found.left_out.length}<p class="dim small">{texts.first(found.left_out.length)}</p>{/if}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard scrolls it) -->
    <ul tabindex="0" aria-label={texts.leftOut(missing)}>
      {#each found.left_out as { line, reason }, index (index)}<li>
          <span class="dim nowrap">{texts.line(line)}</span> <span>{safeText(reason)}</span>
        </li>{/each}
    </ul>
  {/if}
</div>

<style>
  .effect {
    display: grid;
    gap: 8px;
  }

  .warn {
    color: var(--warn-text);
  }

  ul {
    max-height: 160px;
    overflow: auto;
    padding: 8px 12px;
    border: 1px solid var(--line);
    border-radius: var(--round);
  }

  li {
    display: flex;
    gap: 12px;
    padding-block: 2px;
    overflow-wrap: anywhere;
  }
</style>
