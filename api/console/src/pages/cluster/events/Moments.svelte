<!-- Opens the whole console at a moment of the past. -->
<script lang="ts">
  import History from '@lucide/svelte/icons/history';
  import { words } from '../../../words';
  import { query } from '../../../lib/api';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import type { Entry } from './entries';

  const texts = words.events;
  const HOUR = 3_600_000;
  const NOON = 12;

  /** The links keep the time at which the page was opened: they do not change under the pointer. */
  const opened = clock.read();
  const noon = new Date(opened);
  noon.setDate(noon.getDate() - 1);
  noon.setHours(NOON, 0, 0, 0);
  const MOMENTS = [
    { text: texts.hourAgo, at: opened - HOUR },
    { text: texts.yesterday, at: noon.getTime() },
    { text: texts.weekAgo, at: opened - 168 * HOUR },
  ];

  /** Nothing is known of the time before the first entry. */
  const oldest = new Resource<{ items: Entry[] }>(() => '/log', {
    params: () => ({ sort: 'index', per: 1 }),
  });
  $effect(() => oldest.follow());
  const begin = $derived(oldest.value?.items[0]?.at ?? null);
  const tooEarly = (time: number) =>
    begin !== null && time < Date.parse(begin) ? texts.begins(shortTime(begin, clock.now)) : null;

  let chosen = $state('');
  const at = $derived(chosen === '' ? null : new Date(chosen).toISOString());
  const refused = $derived(at === null ? null : tooEarly(Date.parse(at)));

  function open(event: SubmitEvent): void {
    event.preventDefault();
    if (at !== null && refused === null) route.go(`/dashboard${query({ at })}`);
  }
</script>

<section aria-labelledby="past">
  <h2 id="past"><History size={16} strokeWidth={1.75} />{texts.past}</h2>
  {#each MOMENTS as { text, at } (text)}
    {@const early = tooEarly(at)}
    {#if early === null}<a class="button small" href="/dashboard{query({ at: new Date(at).toISOString() })}">
        {text}
      </a>
    {:else}<button type="button" class="button small" aria-disabled="true" title={early}>{text}</button>{/if}
  {/each}
  <form onsubmit={open}>
    <label>
      <span class="dim">{texts.moment}</span><input class="field" type="datetime-local" bind:value={chosen} />
    </label>
    {#if refused !== null}<span class="dim">{refused}</span>
    {:else if at !== null}
      <button type="submit" class="button small main">{texts.openConsole}</button>
      <button
        type="button"
        class="button small"
        onclick={() => route.filter({ range: null, since: null, until: at })}
      >
        {texts.openLog}
      </button>
    {/if}
  </form>
</section>

<style>
  section,
  form,
  label {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px;
  }

  section {
    padding-block: 12px;
    border-bottom: 1px solid var(--line);
  }

  h2 {
    display: flex;
    align-items: center;
    gap: 8px;
    margin-inline-end: 8px;
  }

  form {
    margin-inline-start: 8px;
  }

  .field {
    width: auto;
  }

  @media (max-width: 720px) {
    h2 {
      flex-basis: 100%;
    }

    form {
      margin: 0;
    }
  }
</style>
