<!-- The footer of a list: its pager, or the reason why there are no rows. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../words';
  import { route } from '../state/route.svelte';
  import type { Listing } from '../state/listing.svelte';
  import ErrorMessage from './ErrorMessage.svelte';
  import Pager from './Pager.svelte';

  /** `children` explain what the list is for while it is empty. */
  const { list, children }: { list: Listing<unknown>; children: Snippet } = $props();
</script>

{#if list.problem !== null}
  <p class="state" role="alert">
    {words.blocks.failed}
    <ErrorMessage text={list.problem.message} />
    <button type="button" class="button small" onclick={() => list.reload()}>{words.blocks.retry}</button>
  </p>
{:else if list.answer === null}
  <div class="skeleton" aria-busy="true"></div>
{:else if list.answer.items.length > 0}
  <Pager
    page={list.page}
    pages={list.pages}
    onturn={(page) => route.go(route.with({ page: page === 1 ? null : page }))}
  />
{:else if list.filtered}
  <p class="state">{words.blocks.nothing} <a href={route.path}>{words.blocks.clear}</a></p>
{:else}
  <div class="state">{@render children()}</div>
{/if}

<style>
  .state {
    max-width: 640px;
    padding-block: 32px;
  }

  .skeleton {
    height: 320px;
    margin-top: 12px;
    background: repeating-linear-gradient(var(--rail) 0 12px, transparent 12px 44px);
    opacity: 0.7;
  }
</style>
