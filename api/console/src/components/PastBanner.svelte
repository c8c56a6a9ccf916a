<!-- Names the past moment that the whole console shows, and lets the user choose another. -->
<script lang="ts">
  import { words } from '../words';
  import { past, showsPast } from '../state/past.svelte';
  import { route } from '../state/route.svelte';

  const STEPS = [
    { ms: -86_400_000, text: words.past.dayBack },
    { ms: -3_600_000, text: words.past.hourBack },
    { ms: 3_600_000, text: words.past.hourOn },
    { ms: 86_400_000, text: words.past.dayOn },
  ];
  const MINUTE = 60_000;

  const percent = new Intl.NumberFormat(words.locale, { style: 'percent' });

  const at = $derived(route.at ?? '');
  const isEntry = $derived(/^\d+$/.test(at));
  const time = $derived(isEntry ? past.time : Date.parse(at));

  function show(time: number): void {
    const moment = time >= Date.now() ? null : new Date(time).toISOString();
    route.go(route.with({ at: moment }));
  }

  function local(time: number): string {
    return Number.isNaN(time)
      ? ''
      : new Date(time - new Date(time).getTimezoneOffset() * MINUTE).toISOString().slice(0, 16);
  }
</script>

<div class="moment" role="region" aria-label={words.past.label}>
  <strong>{showsPast() ? words.past.label : words.past.onlyNow}</strong>
  <!-- Only the page Events shows the numbers of entries. -->
  {#if isEntry && route.path === '/events'}
    <span class="tabular">{words.past.entry(Number(at))}</span>
    <button type="button" class="button small" onclick={() => route.go(route.with({ at: Number(at) - 1 }))}>
      {words.past.entryBack}
    </button>
    <button type="button" class="button small" onclick={() => route.go(route.with({ at: Number(at) + 1 }))}>
      {words.past.entryOn}
    </button>
  {:else if time !== null}
    <label>
      <span class="unseen">{words.past.time}</span>
      <input
        class="field"
        type="datetime-local"
        value={local(time)}
        onchange={({ currentTarget }) => currentTarget.value !== '' && show(Date.parse(currentTarget.value))}
      />
    </label>
    {#each STEPS as { ms, text } (ms)}
      <button type="button" class="button small" onclick={() => show(time + ms)}>{text}</button>
    {/each}
  {/if}
  <span class="dim small note">{words.past.readOnly}.</span>
  <a class="button small now" data-now href={route.with({ at: null })}>{words.past.back}</a>
  {#if past.progress !== null}
    <label class="reading">
      {words.past.reading}<progress value={past.progress}></progress><span class="tabular" aria-hidden="true">
        {percent.format(past.progress)}
      </span>
    </label>
  {/if}
</div>

<style>
  .moment {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px;
    padding: 8px 24px;
    background: var(--warn-wash);
    border-bottom: 2px solid var(--warn);
  }

  .field {
    width: auto;
  }

  .note {
    flex: 1 1 160px;
  }

  .now {
    margin-inline-start: auto;
  }

  .reading {
    display: flex;
    flex: 1 0 100%;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 12px;
  }

  progress {
    flex: 0 1 280px;
    accent-color: var(--accent);
  }

  @media (max-width: 720px) {
    .moment {
      padding-inline: 16px;
    }
  }
</style>
