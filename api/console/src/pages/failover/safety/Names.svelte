<!-- The names of some servers. A long list is folded. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import { serverPage } from './answer';

  /** `isPlain` leaves out the links, which would lead away from a form. */
  const { names, isPlain = false }: { names: readonly string[]; isPlain?: boolean } = $props();

  const FIRST = 6;
  let isOpen = $state(false);
</script>

<span class="names">
  {#each isOpen ? names : names.slice(0, FIRST) as name (name)}
    {#if isPlain}<span>{safeText(name)}</span>{:else}<a href={serverPage(name)}>{safeText(name)}</a>{/if}
  {/each}
  {#if names.length > FIRST}
    <button type="button" class="link" aria-expanded={isOpen} onclick={() => (isOpen = !isOpen)}>
      {isOpen ? words.safety.fewer : words.safety.more(names.length - FIRST)}
    </button>
  {/if}
</span>

<style>
  .names {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 0 14px;
    overflow-wrap: anywhere;
  }

  a {
    min-width: 24px;
    padding-block: 2px;
  }
</style>
