<!--
  A sticky bar that describes the unsaved changes, with the buttons that save or discard them.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { hosts } from '../../../state/cluster.svelte';
  import { route } from '../../../state/route.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import type { Draft } from './draft.svelte';

  const { draft, onsave }: { draft: Draft; onsave: () => void } = $props();

  const refused = $derived(hosts.writesRefused);
  let height = $state(0);

  // Messages appear above the bar, not over its buttons.
  $effect(() => {
    const { style } = document.documentElement;
    style.setProperty('--above-edge', `${height}px`);
    return () => style.removeProperty('--above-edge');
  });
</script>

<section aria-label={words.firewall.unsaved} bind:offsetHeight={height}>
  <div class="what">
    <p class="title">{words.firewall.changes(draft.changes.length)}</p>
    <ul>
      {#each draft.changes as change (change.text)}
        <li>
          <a href={route.with({ part: change.part === 'blocking' ? null : change.part, back: null })}>
            {change.text}
          </a>
        </li>
      {/each}
    </ul>
    {#if draft.theirs.length > 0}
      <div class="theirs" role="status">
        <p>{words.firewall.theirs}</p>
        <ul>
          {#each draft.theirs as change (change.text)}<li>{change.text}</li>{/each}
        </ul>
        <p>{words.firewall.onTop}</p>
      </div>
    {/if}
    <p class="refused" role="alert"><ErrorMessage text={draft.refused ?? ''} /></p>
  </div>
  <div class="buttons">
    <a
      class="button"
      href={route.with({ part: 'preview' })}
      aria-current={route.params.get('part') === 'preview' ? 'page' : undefined}
    >
      {words.firewall.parts.preview}
    </a>
    <button type="button" class="button" onclick={() => draft.discard()}>{words.firewall.discard}</button>
    <button
      type="button"
      class="button main"
      aria-disabled={refused !== null || draft.busy}
      title={refused}
      onclick={onsave}
    >
      {draft.busy ? words.firewall.saving : words.firewall.save}
    </button>
  </div>
</section>

<style>
  section {
    position: sticky;
    bottom: 0;
    z-index: 4;
    display: flex;
    flex-wrap: wrap;
    align-items: flex-end;
    justify-content: space-between;
    gap: 10px 24px;
    margin: 24px -24px -48px;
    padding: 12px 24px 14px;
    border-top: 2px solid var(--accent);
    border-bottom: 1px solid var(--line);
    background: var(--panel);
  }

  .what {
    flex: 1 1 320px;
    min-width: 0;
    max-height: 34vh;
    overflow-y: auto;
  }

  .title {
    font-weight: 650;
  }

  ul {
    display: flex;
    flex-wrap: wrap;
    gap: 2px 20px;
  }

  li {
    min-width: 0;
    overflow-wrap: anywhere;
  }

  li a {
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }

  li a:hover {
    color: var(--accent);
  }

  .theirs {
    margin-top: 8px;
    padding: 6px 10px;
    border-inline-start: 3px solid var(--warn);
    background: var(--warn-wash);
  }

  .refused {
    margin-top: 4px;
    color: var(--bad);
    overflow-wrap: anywhere;
  }

  .refused:empty {
    display: none;
  }

  .buttons {
    display: flex;
    flex: none;
    gap: 8px;
  }

  @media (max-width: 720px) {
    section {
      margin: 20px -16px -40px;
      padding: 10px 16px 12px;
    }

    .what {
      max-height: 24vh;
    }

    .buttons {
      flex: 1 0 100%;
    }

    .buttons > * {
      flex: 1;
    }
  }
</style>
