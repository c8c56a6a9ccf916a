<!-- The dashboard's list of alerts, and on demand those that have ended. -->
<script lang="ts">
  import { words } from '../../words';
  import { route } from '../../state/route.svelte';
  import Ended from './Ended.svelte';
  import { openAlerts } from './open';
  import Rows from './Rows.svelte';

  const say = words.alerts;
  const open = openAlerts();
  $effect(() => open.follow());

  const isFine = $derived(open.value?.length === 0 && open.problem === null);
  const showsEnded = $derived(route.params.get('alerts') === 'ended');
</script>

<section aria-labelledby="needs" aria-busy={open.value === null && open.problem === null}>
  <div class="head">
    {#if isFine}<svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
        <path d="M2.5 8.5l3.5 3.5l7.5-8" />
      </svg>{/if}
    <h2 id="needs">{isFine ? say.none : say.title}</h2>
    {#if isFine}<span class="dim">{say.noneMore}</span>{/if}
    <a class="small" href={route.with({ alerts: showsEnded ? null : 'ended', ended: null })}>
      {showsEnded ? say.hideEnded : say.ended}
    </a>
  </div>
  {#if open.problem !== null}
    <p class="failed" role="alert">
      {say.failed}
      <button type="button" class="button small" onclick={() => open.load()}>{words.blocks.retry}</button>
    </p>
  {/if}
  <Rows alerts={open.value ?? []} />
  {#if showsEnded}<Ended />{/if}
</section>

<style>
  section {
    padding-block: 12px;
  }

  .head {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 10px;
  }

  a {
    margin-inline-start: auto;
    padding-block: 4px;
  }

  path {
    fill: none;
    stroke: var(--good);
    stroke-width: 2;
  }

  .failed {
    color: var(--bad);
  }
</style>
