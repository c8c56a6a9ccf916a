<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import { blocking, isHeard } from '../../lib/cluster';
  import { hosts } from '../../state/cluster.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Head from '../../components/Head.svelte';
  import Reset from '../../components/Reset.svelte';
  import Search from '../../components/Search.svelte';
  import { laterBalance } from '../safety/later';
  import AddHost from './AddHost.svelte';
  import HostRow from './HostRow.svelte';
  import { outdated, search } from './hosts';
  import JoinTokens from './JoinTokens.svelte';
  import License from './License.svelte';
  import PastHosts from './PastHosts.svelte';

  const say = words.hosts;

  let adding = $state(false);
  let balancing = $state(false);
  const balance = laterBalance();
  $effect(() => (balancing ? void balance.load() : undefined));
  const all = $derived(hosts.cluster?.hosts ?? null);
  const query = $derived(route.params.get('q') ?? '');
  const rows = $derived(search(all ?? [], query));
  const older = $derived(outdated(all ?? []));
  const about = $derived.by(() => {
    if (route.at !== null) return say.pastNote;
    if (all === null) return '';
    if (query !== '') return say.found(rows.length);
    return words.cluster.sentence(
      all.length,
      blocking(all).length,
      all.filter((host) => !isHeard(host)).length,
    );
  });
</script>

<Head title={say.title} {about}>
  {#if may('vps.takeover') && (all?.length ?? 0) > 1}<Act onclick={() => (balancing = true)}>
      {say.balance}
    </Act>{/if}
  {#if may('host.members')}
    <button
      type="button"
      class="button main"
      aria-disabled={hosts.writesRefused !== null}
      title={hosts.writesRefused}
      onclick={() => (adding = hosts.writesRefused === null)}
    >
      <Plus size={16} strokeWidth={1.75} />{say.add}
    </button>
  {/if}
</Head>

<License />

<search class="filters"><Search hint={say.searchHint} /><Reset /></search>

{#if route.at !== null}
  <PastHosts {query} />
{:else if all === null}
  <div class="skeleton" aria-busy="true"></div>
{:else if rows.length === 0}
  <p class="state">{words.blocks.nothing} <a href={route.with({ q: null })}>{words.blocks.clear}</a></p>
{:else}
  <table class="rows" aria-label={say.title}>
    <thead>
      <tr>
        <th>{say.host}</th><th>{say.firewall}</th><th>{say.sensor}</th><th title={say.delayTitle}>
          {say.delay}
        </th>
        <th>{say.countries}</th><th>{say.version}</th><th>{say.heard}</th><th>
          <span class="unseen">{say.actions}</span>
        </th>
      </tr>
    </thead>
    <tbody>
      {#each rows as host (host.id)}
        <HostRow {host} older={older.has(host.id)} open={route.params.get('open') === host.id} />
      {/each}
    </tbody>
  </table>
{/if}

{#if route.at === null && may('host.members')}<JoinTokens />{/if}

{#if adding}<AddHost onclose={() => (adding = false)} />{/if}
{#if balancing && balance.Component !== null}<balance.Component onclose={() => (balancing = false)} />{/if}

<style>
  .state {
    padding-block: 24px;
  }

  .skeleton {
    height: 160px;
    margin-top: 12px;
    background: var(--rail);
  }
</style>
