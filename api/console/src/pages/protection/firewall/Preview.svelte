<!-- What the changed settings would have done lately: a sentence, and the addresses behind it. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Rule } from '../../../lib/dto';
  import { Problem } from '../../../lib/problem';
  import { safeText } from '../../../lib/text';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { route } from '../../../state/route.svelte';
  import Address from '../../../components/Address.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import { BACK, outcome, type Backtested, type Penalty } from './preview';
  import { valuesOf, type Settings } from './settings';

  const { settings }: { settings: Settings } = $props();

  const texts = words.firewall.previewed;

  let result = $state.raw<Backtested | null>(null);
  let problem = $state<string | null>(null);
  let busy = $state(false);

  const back = $derived(BACK.find(({ value }) => value === route.params.get('back')) ?? BACK[0]);

  $effect(() => {
    // The preview ignores countries, so that an unfinished choice of them does not prevent it.
    const { geo: _, ...values } = valuesOf(settings);
    void ask(values, back.ms);
  });

  let lastRequest = 0;

  async function ask(values: object, ms: number): Promise<void> {
    const requestNumber = ++lastRequest;
    busy = true;
    try {
      const since = new Date(clock.read() - ms).toISOString();
      const answer = await api.write<Backtested>(
        'POST',
        `/settings/firewall/preview${api.query({ since })}`,
        values,
      );
      if (requestNumber !== lastRequest) return;
      result = answer;
      problem = null;
    } catch (cause) {
      if (!(cause instanceof Problem)) throw cause;
      if (requestNumber === lastRequest) problem = safeText(cause.message);
    } finally {
      if (requestNumber === lastRequest) busy = false;
    }
  }

  const penalty = (imposed: Penalty | null) =>
    imposed === null
      ? texts.notBlocked
      : `${words.sanctions[imposed.sanction]}, ${words.rules[imposed.rule as Rule]}`;
</script>

<div class="filters">
  <QuerySelect
    name="back"
    label={texts.back}
    shown
    choices={BACK.map(({ value }) => ({ value, text: words.range.last[value] }))}
  />
  <span class="dim" role="status">{busy ? texts.busy : ''}</span>
</div>

{#if problem !== null}
  <p class="problem" role="alert"><ErrorMessage text={problem} /></p>
{:else if result !== null}
  <div class:busy>
    <p class="lead">{texts.lead(words.range.last[back.value])} <strong>{outcome(result)}</strong></p>
    <p class="dim">
      {texts.judged(
        result.observations,
        shortTime(result.since, clock.now),
        shortTime(result.until, clock.now),
      )}
      {texts.limits}
      {#if result.erased > 0}{texts.erased(result.erased)}{/if}
    </p>
    {#if result.items.length > 0}
      <table class="rows">
        <caption class="unseen">{texts.caption}</caption>
        <thead>
          <tr>
            <th scope="col">{words.blocks.address}</th>
            <th scope="col">{texts.change}</th>
            <th scope="col">{texts.was}</th>
            <th scope="col">{texts.would}</th>
          </tr>
        </thead>
        <tbody>
          {#each result.items as item (item.source)}
            <tr>
              <td class="first"><Address address={item.source} /></td>
              <td>
                {texts.changes[item.change]}
                {#if item.registered}<strong class="phone">{texts.phone}</strong>{/if}
              </td>
              <td class="wide" data-label={texts.was}>{penalty(item.was)}</td>
              <td class="wide" data-label={texts.would}>{penalty(item.would)}</td>
            </tr>
          {/each}
        </tbody>
      </table>
      {@const all = Object.values(result.counts).reduce((sum, count) => sum + count, 0)}
      {#if all > result.items.length}<p class="dim more">{texts.first(result.items.length, all)}</p>{/if}
    {/if}
  </div>
{/if}

<style>
  .lead {
    font-size: 16px;
    line-height: 24px;
  }

  .lead + p {
    max-width: 90ch;
    margin-block: 6px 16px;
  }

  .busy {
    filter: grayscale(1);
  }

  .problem {
    color: var(--bad);
  }

  .phone {
    color: var(--warn-text);
  }

  .more {
    padding-top: 10px;
  }
</style>
