<!-- Ranked numbers as bars; each is a link to the rows behind it. -->
<script lang="ts">
  import { formatNumber } from '../lib/format';

  interface Bar {
    key: string;
    name: string;
    /** A detail beside the name, such as an address or a customer. */
    about?: string;
    value: number;
    href: string;
    title?: string;
  }

  const {
    bars,
    label,
    tone = 'accent',
  }: { bars: readonly Bar[]; label: string; tone?: 'accent' | 'bad' } = $props();

  const max = $derived(Math.max(1, ...bars.map((bar) => bar.value)));
</script>

<ol aria-label={label} data-tone={tone}>
  {#each bars as bar (bar.key)}
    <li>
      <a href={bar.href} title={bar.title}>
        <span class="name">
          <bdi>{bar.name}</bdi>{#if bar.about}<bdi class="dim small mono">{bar.about}</bdi>{/if}
        </span>
        <svg aria-hidden="true" viewBox="0 0 100 10" preserveAspectRatio="none">
          <rect width="100" height="10" class="rest" /><rect
            width={(bar.value / max) * 100}
            height="10"
            class="part"
          />
        </svg>
        <span class="tabular value">{formatNumber(bar.value)}</span>
      </a>
    </li>
  {/each}
</ol>

<style>
  a {
    display: grid;
    grid-template-columns: minmax(96px, 32%) minmax(0, 1fr) 64px;
    align-items: center;
    gap: 12px;
    min-height: 30px;
    color: var(--ink);
    text-decoration: none;
  }

  a:hover .name {
    text-decoration: underline;
    text-underline-offset: 3px;
  }

  .name {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  bdi + bdi {
    margin-inline-start: 6px;
  }

  svg {
    width: 100%;
    height: 10px;
  }

  .rest {
    fill: var(--line);
  }

  .part {
    fill: var(--accent);
  }

  ol[data-tone='bad'] .part {
    fill: var(--bad);
  }

  .value {
    text-align: end;
  }
</style>
