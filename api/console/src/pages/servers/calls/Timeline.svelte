<!-- What each direction of each leg has carried, from the beginning of the call to its end. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import Section from '../../../components/Section.svelte';
  import type { Leg } from './dto';
  import { endOf, isFault, lanesOf, type Stretch } from './timeline';
  import { clockOf } from './verdict';

  const { legs }: { legs: readonly Leg[] } = $props();

  const texts = words.calls;
  const lanes = $derived(lanesOf(legs));
  const end = $derived(endOf(lanes));
  const textOf = ({ from_second: from, until_second: until, state }: Stretch) =>
    `${clockOf(from)}–${clockOf(until)} ${texts.audioStates[state]}`;
</script>

{#if lanes.length > 0}
  <Section title={texts.timeline}>
    <ul>
      {#each lanes as { leg, inbound, stretches }, index (index)}
        <li>
          <span>{inbound ? texts.from : texts.to} <bdi>{safeText(leg.account) || leg.address}</bdi></span>
          <svg
            viewBox="0 0 {end} 1"
            preserveAspectRatio="none"
            role="img"
            aria-label={stretches.map(textOf).join(', ')}
          >
            {#each stretches as stretch, turn (turn)}
              <rect
                x={stretch.from_second}
                width={stretch.until_second - stretch.from_second}
                height="1"
                class:good={stretch.state === 'good'}
                class:fault={isFault(stretch)}
              >
                <title>{textOf(stretch)} {stretch.peer ?? ''}</title>
              </rect>
            {/each}
          </svg>
          <span class="dim small notes">
            {stretches
              .filter(({ state }) => state !== 'good')
              .map(textOf)
              .join(' · ')}
          </span>
        </li>
      {/each}
    </ul>
    <p class="dim small scale"><span>{clockOf(0)}</span><span>{clockOf(end)}</span></p>
  </Section>
{/if}

<style>
  ul {
    display: grid;
    gap: 12px;
    margin: 0;
    padding: 0;
    list-style: none;
  }

  li {
    display: grid;
    gap: 2px;
    overflow-wrap: anywhere;
  }

  svg {
    width: 100%;
    height: 12px;
    border-bottom: 1px solid var(--line);
  }

  rect {
    fill: var(--line-strong);
  }

  .good {
    fill: var(--good);
  }

  .fault {
    fill: var(--bad);
  }

  .notes:empty {
    display: none;
  }

  .scale {
    display: flex;
    justify-content: space-between;
    margin-top: 4px;
  }
</style>
