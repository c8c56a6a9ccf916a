<!-- When each job runs within the next 24 hours, and where two meet. -->
<script lang="ts">
  import { words } from '../../../words';
  import { instant } from '../../../lib/countdown';
  import { minuteOfDay, zone } from '../../../lib/format';
  import Section from '../../../components/Section.svelte';
  import type { Job } from '../../compute/dto';
  import { jobPage } from '../../compute/job-page';
  import Remark from '../../compute/Remark.svelte';
  import { hours, place } from './strip';

  const { jobs, now }: { jobs: readonly Job[]; now: string } = $props();

  const texts = words.jobs;
  const begin = $derived(instant(now));
  const time = (at: string) => minuteOfDay(instant(at));
  const overlapping = $derived(
    jobs
      .map(({ name, next_24_hours: slots }) => ({
        name,
        slots: slots.filter(({ overlaps }) => overlaps.length > 0),
      }))
      .filter(({ slots }) => slots.length > 0),
  );
</script>

<Section title={texts.nextDay} about={zone(begin)}>
  <div class="strip">
    {#each jobs as job (job.name)}
      <a href={jobPage(job)}>{job.name}</a>
      {#if job.next_24_hours.length === 0}
        <div class="lane dim small" class:always={job.enabled}>
          {job.enabled ? texts.every(job.every_minutes) : words.compute.states.paused}
        </div>
      {:else}
        <div class="lane" role="img" aria-label={job.next_24_hours.map(({ at }) => time(at)).join(', ')}>
          {#each hours(begin) as at (at)}<span class="hour" style:left="{place(at, 0, begin).left}%"
            ></span>{/each}
          {#each job.next_24_hours as { at, overlaps } (at)}
            {@const { left, width } = place(instant(at), job.usual_duration_ms ?? 0, begin)}
            <span
              class="slot"
              class:overlaps={overlaps.length > 0}
              style:left="{left}%"
              style:width="{width}%"
              title={[time(at), ...overlaps].join(', ')}
            ></span>
          {/each}
        </div>
      {/if}
    {/each}
    <span></span>
    <div class="axis dim small tabular" aria-hidden="true">
      {#each hours(begin) as at (at)}<span style:left="{place(at, 0, begin).left}%">
          {String(new Date(at).getHours()).padStart(2, '0')}:00
        </span>{/each}
    </div>
  </div>
  {#if overlapping.length > 0}
    <Remark>
      {#each overlapping as { name, slots } (name)}
        <p>
          {texts.overlaps(
            name,
            [...new Set(slots.flatMap(({ overlaps }) => overlaps))].join(', '),
            slots.length,
            time(slots[0]?.at ?? now),
          )}
        </p>
      {/each}
      <p class="dim">{texts.overlapsHelp}</p>
    </Remark>
  {/if}
</Section>

<style>
  .strip {
    display: grid;
    grid-template-columns: fit-content(32%) minmax(0, 1fr);
    align-items: center;
    gap: 4px 12px;
    overflow-wrap: anywhere;
  }

  .lane,
  .axis {
    position: relative;
    height: 28px;
  }

  .lane {
    padding: 5px 8px;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--panel);
  }

  .always {
    background: var(--accent-wash);
  }

  .hour,
  .slot,
  .axis span {
    position: absolute;
  }

  .hour {
    inset-block: 0;
    border-inline-start: 1px solid var(--line);
  }

  .slot {
    inset-block: 7px;
    min-width: 5px;
    margin-inline-start: -2px;
    border-radius: 2px;
    background: var(--accent);
  }

  /* These are taller too, since colour is never the only mark. */
  .overlaps {
    inset-block: -1px;
    background: var(--warn);
  }

  .axis {
    height: 16px;
  }

  .axis span {
    translate: -50%;
    white-space: nowrap;
  }
</style>
