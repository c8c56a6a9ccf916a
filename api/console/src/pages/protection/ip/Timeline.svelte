<!-- What happened with an address, from the log. Each item opens the console at that moment. -->
<script lang="ts">
  import { loadWords, words } from '../../../words';
  import type { LiveEvent, Page } from '../../../lib/dto';
  import { forPage } from '../../../lib/host-sentence';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import { Lazy } from '../dashboard/lazy.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { DECISIONS, timelineOf, type Entry } from './timeline';
  import { sentence } from './ticket';

  const { address, changedBy }: { address: string; changedBy: (event: LiveEvent) => boolean } = $props();

  const PER = 30;
  const { ip } = words;
  const TONES: Record<string, string | undefined> = {
    AddressBlocked: 'bad',
    AddressDenied: 'bad',
    AddressReleased: 'good',
    AddressAllowed: 'good',
  };

  const log = new Resource<Page<Entry> & { next: number | null }>(() => '/log', {
    params: () => ({
      source: address,
      per: PER,
      kind: route.params.get('story') === 'decisions' ? DECISIONS.join(',') : null,
    }),
    changedBy: (event) => changedBy(event),
  });
  const timeline = $derived(log.value === null ? null : timelineOf(log.value.items, address));

  /**
   * The host's sentences are English. Another language has its own among the texts of the page
   * Events.
   */
  const translator = new Lazy(async () => {
    const [{ describeEvent, escapeWords }, { hostName }] = await Promise.all([
      import('../../cluster/events/entries'),
      import('../../cluster/events/names'),
      loadWords(['events']),
    ]);
    return { default: (event: Entry['events'][number]) => escapeWords(describeEvent(event, hostName)) };
  });
  const translate = (event: Entry['events'][number]) => translator.Component?.(event);

  $effect(() => log.follow());
  $effect(() => {
    if (words.locale !== 'en') void translator.load();
  });
</script>

<section>
  <div class="head">
    <h2>{ip.timeline}</h2>
    <QuerySelect
      name="story"
      label={ip.timelineShows}
      choices={[
        { value: 'all', text: ip.timelineAll },
        { value: 'decisions', text: ip.timelineDecisions },
      ]}
    />
  </div>
  {#if timeline !== null && timeline.length === 0}<p class="dim">{ip.timelineNone}</p>{/if}
  <ol>
    {#each timeline ?? [] as item (item.index)}
      <li>
        {#each item.events as event, index (index)}
          <div class="event" data-tone={TONES[event.kind]}>
            <strong>
              {item.entries > 1
                ? ip.attacksInRow(item.entries, item === timeline?.at(-1) && log.value?.next !== null)
                : (ip.events[event.kind] ?? safeText(event.kind))}
            </strong>
            <p class="small">{translate(event) ?? forPage(sentence(event.sentence), clock.now)}</p>
          </div>
        {/each}
        <p class="dim small about">
          <Timestamp at={item.at} />
          <a href={route.with({ at: item.index })}>{ip.then}</a>
          {#if item.host !== ''}<span class="mono">{item.host}</span>{/if}
        </p>
      </li>
    {/each}
  </ol>
  {#if timeline !== null && timeline.length > 0}<p>
      <a href="/events?source={encodeURIComponent(address)}">{ip.allEvents}</a>
    </p>{/if}
</section>

<style>
  .head {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: 16px;
    padding-bottom: 8px;
  }

  ol {
    margin-inline-start: 5px;
    border-inline-start: 1px solid var(--line-strong);
  }

  li {
    padding: 0 0 18px 20px;
  }

  .event {
    position: relative;
    overflow-wrap: anywhere;
  }

  .event + .event {
    margin-top: 6px;
  }

  .event::before {
    content: '';
    position: absolute;
    inset: 5px auto auto -26px;
    width: 11px;
    height: 11px;
    border: 2px solid var(--accent);
    border-radius: 50%;
    background: var(--bg);
  }

  .event[data-tone='bad']::before {
    border-color: var(--bad);
    background: var(--bad);
  }

  .event[data-tone='good']::before {
    border-color: var(--good);
    background: var(--good);
  }

  .about {
    display: flex;
    flex-wrap: wrap;
    gap: 0 12px;
    padding-top: 2px;
  }
</style>
