<!-- The filters of a list of calls, and the links to the other views of its system. -->
<script lang="ts">
  import { words } from '../../words';
  import { visible } from '../../lib/text';
  import { route } from '../../state/route.svelte';
  import Choice from '../../components/Choice.svelte';
  import Search from '../../components/Search.svelte';

  const { isOfAll }: { isOfAll: boolean } = $props();

  const say = words.calls;
  const account = $derived(route.params.get('account')?.trim() ?? '');
  const choices = (texts: Record<string, string>) =>
    Object.entries(texts).map(([value, text]) => ({ value, text }));
</script>

<search class="filters">
  <Search name="number" label={say.number} hint={say.number} />
  <Search name="account" label={say.account} hint={say.account} />
  <Choice name="show" label={say.result} choices={choices(say.shows)} />
  <Choice name="range" label={say.range} choices={choices(say.ranges)} />
  {#if !isOfAll}
    <div>
      {#if account !== ''}<a href={route.with({ trace: account })}>{say.messagesOf(visible(account))}</a>{/if}
      <a href={route.with({ quality: 'true' })}>{say.quality}</a>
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
