<!-- The attacks and the blocks in one line. -->
<script lang="ts">
  import { words } from '../../words';
  import { blockers } from '../../lib/cluster';
  import type { Summary } from '../../lib/dto';
  import { hosts } from '../../state/cluster.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import Loading from '../../components/Loading.svelte';

  const id = $props.id();
  const summary = new Polled<Summary>(() => '/summary');
  $effect(() => summary.follow());

  const all = $derived(route.at === null ? (hosts.cluster?.hosts ?? []) : []);
</script>

<section aria-labelledby={id}>
  <h2 {id}>{words.nav.attacks}</h2>
  <Loading resource={summary} />
  {#if summary.value !== null}
    {@const { dynamic, soft, denied } = summary.value.blocked_now}
    <a href="/attacks?range=1h">{words.overview.attacks(summary.value.attacks.last_hour)}</a>
    <a href="/blocks">{words.overview.blocked(dynamic + soft + denied)}</a>
  {/if}
  {#if all.length > 0}<span class="dim">
      {words.cluster.sentence(...blockers(all))}
    </span>{/if}
  <a class="small" href="/dashboard">{words.dashboard.title}</a>
</section>

<style>
  section {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 0 20px;
    padding-block: 12px;
    border-top: 1px solid var(--line);
  }

  a {
    padding-block: 4px;
  }

  .small {
    margin-inline-start: auto;
  }
</style>
