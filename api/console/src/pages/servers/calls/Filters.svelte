<!-- The filters of a list of calls, and the links to the other views of its system. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import { route } from '../../../state/route.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import Search from '../../../components/Search.svelte';

  const { isOfAll }: { isOfAll: boolean } = $props();

  const texts = words.calls;
  const account = $derived(route.params.get('account')?.trim() ?? '');
  const choices = (texts: Record<string, string>) =>
    Object.entries(texts).map(([value, text]) => ({ value, text }));
</script>

<search class="filters">
  <Search name="number" label={texts.number} hint={texts.number} />
  <Search name="account" label={texts.account} hint={texts.account} />
  <QuerySelect name="show" label={texts.result} choices={choices(texts.shows)} />
  <QuerySelect name="range" label={texts.range} choices={choices(texts.ranges)} />
  {#if !isOfAll}
    <div>
      {#if account !== ''}<a href={route.with({ trace: account })}>
          {texts.messagesOf(safeText(account))}
        </a>{/if}
      <a href={route.with({ quality: 'true' })}>{texts.quality}</a>
    </div>
  {/if}
</search>

<style>
  search :global(label:has(input)) {
    flex: 1 1 140px;
    min-width: 0;
    max-width: 200px;
  }

  div {
    display: flex;
    flex-wrap: wrap;
    gap: 8px 16px;
    margin-inline-start: auto;
    overflow-wrap: anywhere;
  }
</style>
