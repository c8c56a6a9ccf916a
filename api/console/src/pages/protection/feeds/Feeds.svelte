<!-- The feeds that the cluster subscribes to, and the one that it publishes. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import { hosts } from '../../../state/cluster.svelte';
  import { may } from '../../../state/session.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import FeedForm from './FeedForm.svelte';
  import FeedTable from './FeedTable.svelte';
  import ClusterFeed from './ClusterFeed.svelte';
  import { Subscriptions, type Feed } from './subscriptions';

  const texts = words.feeds;
  const feeds = new Subscriptions();
  /** The feed that the form changes, or 'new' for a new subscription. */
  let open = $state.raw<Feed | 'new' | null>(null);

  $effect(() => feeds.follow());

  const refused = $derived(hosts.writesRefused);
  const all = $derived(feeds.value?.items ?? null);
</script>

<PageHeader title={words.titles.feeds} about={all === null ? '' : texts.results(all.length)}>
  {#if may('settings.edit')}
    <button
      type="button"
      class="button main"
      aria-disabled={refused !== null}
      title={refused}
      onclick={() => (open = refused === null ? 'new' : null)}
    >
      <Plus size={16} strokeWidth={1.75} />{texts.subscribe}
    </button>
  {/if}
</PageHeader>

{#if feeds.problem !== null}
  <p class="state bad" role="alert">
    {words.blocks.failed}
    <ErrorMessage text={feeds.problem.message} />
    <button type="button" class="button small" onclick={() => feeds.load()}>{words.blocks.retry}</button>
  </p>
{/if}
{#if all !== null && all.length > 0}
  <FeedTable {feeds} onchange={(feed) => (open = feed)} />
{:else if all !== null}
  <div class="state">
    <p><strong>{texts.none}</strong></p>
    <p class="dim">{texts.noneHelp}</p>
  </div>
{/if}
<ClusterFeed />

{#if open !== null}<FeedForm
    {feeds}
    before={open === 'new' ? null : open}
    onclose={() => (open = null)}
  />{/if}

<style>
  .state {
    max-width: 640px;
    padding-top: 24px;
  }

  .bad {
    color: var(--bad);
  }
</style>
