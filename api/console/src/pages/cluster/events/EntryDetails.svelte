<!-- The fields of an entry's events, with links to the console just before and after the entry. -->
<script lang="ts">
  import { words } from '../../../words';
  import { copyText } from '../../../lib/clipboard';
  import { fullTime } from '../../../lib/format';
  import { SHOWN_CHARACTERS, safeText } from '../../../lib/text';
  import { toasts } from '../../../state/toasts.svelte';
  import Address from '../../../components/Address.svelte';
  import AttackedSystem from '../../../components/AttackedSystem.svelte';
  import { hostName } from './names';
  import { asText, describeEvent, escapeWords, type Entry } from './entries';

  const { entry }: { entry: Entry } = $props();

  const texts = words.events;
  const ADDRESSES = ['source', 'network'];

  async function copy(): Promise<void> {
    if (await copyText(asText(entry))) toasts.show('entry', texts.copied(entry.index));
  }
</script>

<div class="acts">
  {#if entry.index > 1}<a class="button small" href="/dashboard?at={entry.index - 1}">{texts.before}</a>{/if}
  <a class="button small" href="/dashboard?at={entry.index}">{texts.after}</a>
  <button type="button" class="button small" onclick={copy}>{texts.copy}</button>
</div>
{#each entry.events as event, index (index)}
  {@const sentence = describeEvent(event, hostName)}
  <section>
    <h3>
      <code>{event.kind}</code> <span class="dim small">{texts.observed} {fullTime(event.observed_at)}</span>
    </h3>
    {#if entry.events.length > 1 || sentence.length > SHOWN_CHARACTERS}<p>{escapeWords(sentence)}</p>{/if}
    <dl>
      {#each event.fields as { name, value }, index (index)}
        {#if value !== ''}
          <div>
            <dt class="dim">{name.replaceAll('_', ' ')}</dt>
            <dd class="mono">
              {#if Array.isArray(value)}{value.map(safeText).join(', ')}
              {:else if ADDRESSES.includes(name)}<Address address={value} />
              {:else if name === 'victim'}<AttackedSystem address={value} />
              {:else}{safeText(value)}{/if}
            </dd>
          </div>
        {/if}
      {/each}
    </dl>
  </section>
{/each}
<p class="dim small">{texts.command} <code>{entry.command}</code></p>

<style>
  .acts {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
  }

  section {
    padding-top: 14px;
  }

  h3 {
    margin: 0;
    font-size: 14px;
    font-weight: 400;
  }

  dl {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(300px, 100%), 1fr));
    gap: 2px 32px;
    padding-block: 6px;
  }

  dl div {
    display: grid;
    grid-template-columns: 130px minmax(0, 1fr);
    gap: 12px;
    align-items: baseline;
  }

  dd {
    overflow-wrap: anywhere;
  }
</style>
