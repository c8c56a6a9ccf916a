<!-- One question, its answer, and the next step. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Answer } from './answers';

  /** `isMain` means that its step is the page's main action. */
  const { answer, isMain }: { answer: Answer; isMain: boolean } = $props();

  const MARKS = {
    good: 'M7.5 12.5l3 3l6-7',
    warn: 'M12 7v6m0 3.5v.01',
    bad: 'M8.5 8.5l7 7m0-7l-7 7',
    plain: 'M8 12h8',
  };
  const id = $props.id();
  const [tone, verdict] = $derived(answer.verdict);
</script>

<section aria-labelledby={id} data-tone={tone}>
  <h2 {id}>{words.overview.questions[answer.question]}</h2>
  <p>
    <svg viewBox="0 0 24 24" width="24" height="24" aria-hidden="true">
      <circle cx="12" cy="12" r="10.5" /><path d={MARKS[tone]} />
    </svg>
    {verdict}
  </p>
  <ul>
    {#each answer.troubles as [text, href] (text)}<li><a {href}>{text}</a></li>{/each}
    {#each answer.facts as [text] (text)}<li class="dim">{text}</li>{/each}
  </ul>
  <a class="button small" class:main={isMain} href={answer.next[1]}>{answer.next[0]}</a>
</section>

<style>
  section {
    --tone: var(--dim);
    display: flex;
    flex-direction: column;
    align-items: flex-start;
    gap: 8px;
    padding: 14px 16px 16px;
    border: 1px solid var(--line);
    border-radius: var(--round-large);
    background: var(--panel);
    overflow-wrap: anywhere;
  }

  [data-tone='good'] {
    --tone: var(--good);
  }

  [data-tone='warn'] {
    --tone: var(--warn-text);
    border-color: var(--warn);
  }

  [data-tone='bad'] {
    --tone: var(--bad);
    border-color: var(--bad);
  }

  p {
    display: flex;
    align-items: center;
    gap: 8px;
    color: var(--tone);
    font-size: 22px;
    line-height: 30px;
    font-weight: 650;
  }

  svg {
    flex: none;
    fill: none;
    stroke: currentColor;
    stroke-width: 2;
    stroke-linecap: round;
    stroke-linejoin: round;
  }

  ul {
    flex: 1;
    margin-bottom: 4px;
  }

  li {
    padding-block: 2px;
  }

  li a {
    display: inline-block;
    padding-block: 2px;
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }
</style>
