<!-- Attacks of the last day by method or protocol, as bars, most frequent first. -->
<script lang="ts">
  import { words } from '../words';
  import { formatNumber } from '../lib/format';
  import TypeBadge from './TypeBadge.svelte';

  const { byType }: { byType: Record<string, number> } = $props();

  const rows = $derived(
    Object.entries(byType)
      .filter(([, n]) => n > 0)
      .sort(([, a], [, b]) => b - a),
  );
  const max = $derived(rows[0]?.[1] ?? 1);
</script>

<section>
  <div class="head">
    <h2>{words.dashboard.byType}</h2>
    <span class="dim small">{words.dashboard.byTypeSpan}</span>
  </div>
  <ul>
    {#each rows as [type, n] (type)}
      <li>
        <a href="/attacks?type={type}&range=24h">
          <TypeBadge {type} />
          <svg viewBox="0 0 100 8" preserveAspectRatio="none" aria-hidden="true">
            <rect class="track" width="100" height="8" /><rect
              class="bar"
              width={(n / max) * 100}
              height="8"
            />
          </svg>
          <span class="tabular">{formatNumber(n)}</span>
        </a>
      </li>
    {/each}
  </ul>
</section>

<style>
  .head {
    display: flex;
    justify-content: space-between;
    align-items: baseline;
  }

  ul {
    margin-top: 8px;
  }

  a {
    display: grid;
    grid-template-columns: 72px minmax(0, 1fr) 44px;
    align-items: center;
    gap: 10px;
    min-height: 26px;
    color: var(--ink);
    text-decoration: none;
  }

  a:hover .tabular {
    text-decoration: underline;
    text-underline-offset: 3px;
  }

  svg {
    display: block;
    width: 100%;
    height: 8px;
  }

  .track {
    fill: var(--line);
  }

  .bar {
    fill: var(--accent);
    transition: width 400ms;
  }

  .tabular {
    text-align: end;
  }
</style>
