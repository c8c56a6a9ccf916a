<!--
  The steps of the decision in their order, with what each said and a link to what is behind it.
-->
<script lang="ts">
  import { words } from '../../../words';
  import type { Block, Explanation } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { decisive } from './verdict';

  const { explanation }: { explanation: Explanation } = $props();

  type Step = Explanation['step'];
  const { ip } = words;
  const STEPS = Object.keys(ip.steps) as Step[];

  const block = $derived(decisive(explanation));
  const allowed = $derived(explanation.decision === 'allowed' ? explanation.allowed : null);
  const steps = $derived([
    ...explanation.passed.map(({ step, reason, reason_code, ports }) => ({
      step,
      says: ip.passed[reason_code]?.(ports ?? 0) ?? safeText(reason),
    })),
    { step: explanation.step, says: why() },
  ]);
  const later = $derived(STEPS.slice(STEPS.indexOf(explanation.step) + 1));
  const links = $derived.by((): Partial<Record<Step, string>> => {
    const encodedAddress = encodeURIComponent(explanation.address);
    const listed = allowed?.network ?? block?.address;
    return {
      lists:
        explanation.step === 'lists' && listed !== undefined
          ? `${allowed === null ? '/deny' : '/allow'}?q=${encodeURIComponent(listed)}`
          : '/deny',
      'narrow-block': `/blocks?q=${encodedAddress}`,
      block: `/blocks?q=${encodedAddress}`,
      permanent: `/deny?q=${encodedAddress}`,
      feeds: '/settings/feeds',
      countries: '/settings/firewall?part=countries',
    };
  });

  /** Describes what the deciding step found. */
  function why(): string {
    const found = [allowed?.network, allowed?.by, allowed?.note, ...(block === null ? [] : reasons(block))];
    if (explanation.step === 'feeds') found.push(...(explanation.feeds ?? []).map(({ feed }) => feed));
    const details = found
      .filter((text) => typeof text === 'string' && text !== '')
      .map((text) => safeText(String(text)));
    return details.length === 0 ? ip.decides : details.join(' · ');
  }

  function reasons(block: Block): (string | null)[] {
    return block.rule === null
      ? [block.address, block.by, block.note]
      : [words.rules[block.rule], block.user_agent];
  }
</script>

{#snippet name(step: Step)}{#if links[step] === undefined}{ip.steps[step]}{:else}<a href={links[step]}>
      {ip.steps[step]}
    </a>{/if}{/snippet}

<section>
  <h2>{ip.chain}</h2>
  <p class="dim small">{ip.chainLead}</p>
  <ol>
    {#each steps as { step, says } (step)}
      {@const decides = step === explanation.step}
      <li class:decides data-decision={explanation.decision}>
        <svg viewBox="0 0 12 12" width="12" height="12" aria-hidden="true">
          {#if decides}<rect x="1" y="1" width="10" height="10" rx="2" />{:else}<path
              d="M2 6.5 5 9.5 10.5 3"
            />{/if}
        </svg>
        <span>{@render name(step)}</span>
        <span class="says">{says}</span>
      </li>
    {/each}
  </ol>
  {#if later.length > 0}
    <p class="dim small later">
      {ip.notReached}
      {#each later as step, index (step)}{index > 0 ? ', ' : ''}{@render name(step)}{/each}
    </p>
  {/if}
</section>

<style>
  li {
    display: grid;
    grid-template-columns: 16px minmax(0, 2fr) minmax(0, 3fr);
    align-items: center;
    gap: 2px 12px;
    min-height: 36px;
    padding-block: 6px;
    border-bottom: 1px solid var(--line);
  }

  a {
    color: inherit;
    text-decoration-color: var(--line-strong);
  }

  a:hover {
    color: var(--accent);
  }

  path {
    fill: none;
    stroke: var(--good);
    stroke-width: 1.75;
    stroke-linecap: round;
  }

  rect {
    fill: var(--bad);
  }

  .says {
    color: var(--dim);
    overflow-wrap: anywhere;
  }

  .decides {
    font-weight: 650;
  }

  .decides .says {
    color: inherit;
  }

  .later {
    padding-top: 8px;
  }

  li:is([data-decision='free'], [data-decision='allowed'], [data-decision='never-block']) rect {
    fill: var(--good);
  }

  @media (max-width: 560px) {
    li {
      grid-template-columns: 16px minmax(0, 1fr);
    }

    .says {
      grid-column: 2;
    }
  }
</style>
