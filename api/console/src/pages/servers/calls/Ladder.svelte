<!-- SIP messages as arrows between the telephone system and its peers. Each opens to its text. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import { isRefusal, textOf, type Rung } from './ladder';

  const { rungs }: { rungs: readonly Rung[] } = $props();

  const texts = words.calls;
  const time = new Intl.DateTimeFormat(words.locale, {
    hour: '2-digit',
    minute: '2-digit',
    second: '2-digit',
    fractionalSecondDigits: 3,
    hourCycle: 'h23',
  });
  const day = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium' });
  const days = $derived(rungs.map(({ message }) => day.format(message.micros / 1000)));
  /** The peer that heads each side. A message of another peer names it. */
  const heads = $derived({
    left: rungs.find(({ side }) => side === 'left'),
    right: rungs.find(({ side }) => side === 'right'),
  });
</script>

{#snippet head(rung: Rung | undefined)}
  <div>
    <strong><bdi>{safeText(rung?.message.account ?? '')}</bdi></strong>
    <div class="dim small">{rung?.peer}</div>
  </div>
{/snippet}

<div class="ladder" style:--sides={heads.right === undefined ? 1 : 2}>
  <div class="heads">
    {@render head(heads.left)}
    <strong>{texts.system}</strong>
    {#if heads.right !== undefined}{@render head(heads.right)}{/if}
  </div>
  <ol>
    {#each rungs as { key, message, peer, side }, index (key)}
      <li>
        {#if days[index] !== days[index - 1]}<p class="dim small">{days[index]}</p>{/if}
        <details>
          <summary>
            <time class="dim small tabular" datetime={message.at}>{time.format(message.micros / 1000)}</time>
            {#if side === 'right'}<span class="lane"></span>{/if}
            <span class="lane">
              <span
                class="arrow"
                class:back={message.inbound === (side === 'right')}
                class:refusal={isRefusal(message)}
              >
                <bdi class="mono">{safeText(message.label)}</bdi>
                <span class={peer === heads[side]?.peer ? 'unseen' : 'dim small'}>
                  <span class="unseen">{message.inbound ? texts.from : texts.to}</span>
                  {peer}
                </span>
              </span>
            </span>
          </summary>
          <div class="message">
            <p class="dim small">
              {message.source} → {message.destination} · {texts.transports[message.transport]}
            </p>
            <pre class="mono">{textOf(message)}</pre>
          </div>
        </details>
      </li>
    {/each}
  </ol>
</div>

<style>
  .ladder {
    --time: 92px;

    max-width: calc(400px + var(--sides) * 240px);
    margin-block: 8px;
  }

  .heads {
    display: grid;
    grid-auto-columns: minmax(0, 1fr);
    grid-auto-flow: column;
    margin-left: var(--time);
    text-align: center;
  }

  .heads > :first-child {
    text-align: left;
  }

  .heads > :last-child {
    text-align: right;
  }

  summary {
    display: grid;
    grid-template-columns: var(--time) repeat(var(--sides), minmax(0, 1fr));
    border-right: 1px solid var(--line-strong);
    cursor: pointer;
  }

  summary::-webkit-details-marker {
    display: none;
  }

  summary:hover,
  [open] summary {
    background: var(--accent-wash);
  }

  time {
    align-self: center;
  }

  .lane {
    padding-block: 2px 7px;
    border-left: 1px solid var(--line-strong);
  }

  .lane:nth-child(2) {
    margin-right: -1px;
    border-right: 1px solid var(--line-strong);
  }

  .arrow {
    position: relative;
    display: block;
    padding-inline: 8px;
    border-bottom: 1px solid;
    text-align: center;
  }

  .arrow::after {
    content: '';
    position: absolute;
    inset: auto 0 -5px auto;
    width: 9px;
    height: 9px;
    background: currentColor;
    clip-path: polygon(0 0, 100% 50%, 0 100%);
  }

  .back::after {
    inset-inline: 0 auto;
    scale: -1 1;
  }

  .refusal {
    color: var(--bad);
    font-weight: 600;
  }

  .message {
    padding: 8px 12px;
    border: 1px solid var(--line);
    background: var(--panel);
  }

  pre {
    margin: 4px 0 0;
    white-space: pre-wrap;
  }
</style>
