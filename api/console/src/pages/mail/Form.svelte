<!-- Settings that are saved together. -->
<script lang="ts" generics="Fields extends Record<string, string | boolean>">
  import { untrack, type Snippet } from 'svelte';
  import { words } from '../../words';
  import type { Privilege } from '../../lib/dto';
  import { hosts } from '../../state/cluster.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import ErrorMessage from '../../components/ErrorMessage.svelte';
  import type { Edits } from './edits.svelte';
  import { inFull } from './mail';

  interface Props {
    name: string;
    needs: Privilege;
    edits: Edits<Fields>;
    onsubmit: () => void;
    /** Further buttons. */
    actions?: Snippet;
    children: Snippet;
  }

  const { name, needs, edits, onsubmit, actions, children }: Props = $props();

  const texts = words.notifications;
  const refused = $derived(hosts.writesRefused);
  /** The problem of a field is shown beside that field instead. */
  const problem = $derived(edits.about(...Object.keys(edits.fields)) === null ? edits.message : '');

  // A form without changes follows the host.
  $effect(() => {
    edits.stored();
    untrack(() => edits.isChanged || edits.reset());
  });

  function send(event: SubmitEvent): void {
    event.preventDefault();
    if (!edits.busy && refused === null) onsubmit();
  }
</script>

<form aria-label={name} onsubmit={send} novalidate>
  <fieldset disabled={route.at !== null || !may(needs)}>{@render children()}</fieldset>
  <div class="end">
    {#if may(needs)}
      <button
        type="submit"
        class="button main"
        aria-disabled={edits.busy || refused !== null}
        title={refused}
      >
        {texts.save}
      </button>
      {@render actions?.()}
      <p class="dim" role="status">{edits.isChanged ? texts.unsaved : edits.saved ? texts.saved : ''}</p>
      {#if problem !== ''}<p class="bad" role="alert"><ErrorMessage text={inFull(problem)} /></p>{/if}
    {:else}
      <p class="dim">{texts.needs(needs)}</p>
    {/if}
  </div>
</form>

<style>
  fieldset :global(.field:disabled) {
    border-style: dashed;
    background: none;
  }

  .end {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px;
    padding-bottom: 18px;
  }

  /* On a wide screen, this lines up with the column of the controls. */
  @media (min-width: 861px) {
    .end {
      padding-inline-start: calc((100% - 40px) * 5 / 11 + 40px);
    }
  }

  .bad {
    flex-basis: 100%;
    color: var(--bad);
    overflow-wrap: anywhere;
  }
</style>
