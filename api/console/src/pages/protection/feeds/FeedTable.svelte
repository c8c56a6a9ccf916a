<!-- The feeds that the cluster follows. -->
<script lang="ts">
  import { words } from '../../../words';
  import { fullTime, shortTime } from '../../../lib/format';
  import { sentence } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { may } from '../../../state/session.svelte';
  import HostText from '../../../components/HostText.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { MODES, type Feed, type Mode, type Subscriptions } from './subscriptions';

  const { feeds, onchange }: { feeds: Subscriptions; onchange: (feed: Feed) => void } = $props();

  const texts = words.feeds;
  const refused = $derived(hosts.writesRefused);
</script>

<table class="rows">
  <caption class="unseen">{texts.caption}</caption>
  <thead>
    <tr>
      <th scope="col">{texts.feed}</th>
      <th scope="col">{texts.mode}</th>
      <th scope="col">{texts.file}</th>
      <th scope="col"><span class="unseen">{words.blocks.actions}</span></th>
    </tr>
  </thead>
  <tbody>
    {#each feeds.value?.items ?? [] as feed (feed.name)}
      {@const { name, file, failure } = feed}
      <tr>
        <th scope="row" class="first feed">
          <strong>{name}</strong><span class="mono dim url">{feed.url}</span>
        </th>
        <td>
          <select
            class="field"
            aria-label={texts.modeOf(name)}
            title={refused ?? texts.modeTitles[feed.mode]}
            disabled={refused !== null || !may('settings.edit')}
            value={feed.mode}
            onchange={({ currentTarget }) =>
              feeds.subscribe({ ...feed, mode: currentTarget.value as Mode }, feed)}
          >
            {#each MODES as mode (mode)}<option value={mode}>{texts.modes[mode]}</option>{/each}
          </select>
        </td>
        <td class="wide">
          {#if file === null}<span class="dim">{texts.noFile}</span>
          {:else}
            <span title={texts.usedUntil(fullTime(file.until))}>
              {texts.entries(file.entries)}, {texts.fetched}
              <Timestamp at={file.at} />
            </span>
            {#if file.left_out > 0}<span class="dim small line" title={texts.leftOutTitle}>
                {texts.leftOut(file.left_out)}
              </span>{/if}
            {#if !file.holds && feed.mode !== 'off'}<span class="bad line">{texts.expired}</span>{/if}
          {/if}
          {#if failure !== null}<span class="bad line">
              {texts.failing}
              <time datetime={failure.since} title={fullTime(failure.since)}>
                {shortTime(failure.since, clock.now)}
              </time>: <HostText text={sentence(failure.reason)} />
            </span>{/if}
        </td>
        <td class="act">
          {#if may('settings.edit')}
            <button
              type="button"
              class="button small"
              aria-label={texts.refreshNamed(name)}
              aria-disabled={refused !== null}
              title={refused ?? texts.refreshTitle}
              onclick={() => refused === null && void feeds.refresh(name)}
            >
              {texts.refresh}
            </button>
            <button
              type="button"
              class="button small"
              aria-label={texts.changeNamed(name)}
              aria-disabled={refused !== null}
              title={refused}
              onclick={() => refused === null && onchange(feed)}
            >
              {texts.change}
            </button>
            <button
              type="button"
              class="button small"
              aria-label={texts.unsubscribeNamed(name)}
              aria-disabled={refused !== null}
              title={refused}
              onclick={() => refused === null && void feeds.unsubscribe(feed)}
            >
              {texts.unsubscribe}
            </button>
          {/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  .feed {
    width: 30%;
  }

  strong {
    font-weight: 650;
  }

  .url {
    display: block;
    font-size: 12px;
    overflow-wrap: anywhere;
  }

  .field {
    width: auto;
  }

  .line {
    display: block;
    overflow-wrap: anywhere;
  }

  .bad {
    color: var(--bad);
  }
</style>
