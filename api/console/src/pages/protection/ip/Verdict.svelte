<!--
  The verdict with its countdown and reason, and the three actions that change it. An action that
  already applies says so.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { remaining } from '../../../lib/countdown';
  import type { Explanation, Privilege } from '../../../lib/dto';
  import { forPage } from '../../../lib/host-sentence';
  import { addresses } from '../../../state/addresses.svelte';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { removeFromList, addToList, type Entry } from '../../../state/lists';
  import { releases } from '../../../state/releases.svelte';
  import { may } from '../../../state/session.svelte';
  import { sentence, verdictText } from './ticket';
  import { decisive, isDropped, remainingCause } from './verdict';

  const {
    explanation,
    isUnknown,
    onchange,
  }: { explanation: Explanation; isUnknown: boolean; onchange: () => void } = $props();

  let busy = $state(false);

  const { ip } = words;
  const address = $derived(explanation.address);
  const block = $derived(decisive(explanation));
  const left = $derived(block === null ? null : remaining(block.since, block.until, clock.now));
  const tone = $derived(isDropped(explanation) ? 'bad' : explanation.decision === 'free' ? 'plain' : 'good');
  const reason = $derived(isUnknown ? null : ip.reason(explanation));

  interface Action {
    name: string;
    needs: Privilege;
    /** Why the action is impossible, unless its label already says so. */
    refused: string | null;
    run: (() => Promise<unknown>) | null;
  }

  /** What would still keep the address out. */
  const remainingCauseText = $derived.by(() => {
    const by = remainingCause(explanation);
    if (by === null) return null;
    return by.by === 'network' ? ip.kept.network(by.network) : ip.kept[by.by];
  });
  const actions = $derived.by((): Action[] => {
    const isNever = explanation.decision === 'never-block';
    const isAllowed = explanation.decision === 'allowed' && explanation.until === null;
    const isDenied = explanation.decision === 'denied' && explanation.step === 'lists';
    const refused = hosts.writesRefused ?? (isNever ? ip.protected : null);
    const hasBlocks =
      isDropped(explanation) || (explanation.decision === 'free' && explanation.blocks.length > 0);
    return [
      {
        name: hasBlocks ? ip.unblock : ip.isFree,
        needs: 'sip.block',
        refused: refused ?? remainingCauseText,
        run: hasBlocks ? unblock : null,
      },
      {
        name: isAllowed ? ip.isAllowed : ip.allow,
        needs: 'sip.lists',
        refused,
        run: isAllowed ? null : () => addresses.list('allow', address),
      },
      { name: isDenied ? ip.isDenied : ip.deny, needs: 'sip.lists', refused, run: isDenied ? null : deny },
    ];
  });

  async function unblock(): Promise<void> {
    if (block === null) {
      await addresses.unblock(address);
      return;
    }
    // A block that began after the last release is a new one, so that release is forgotten.
    releases.forget(address);
    await releases.unblock(block);
  }

  /**
   * An allowlist entry of the same address would win, so it is removed first. The undo restores it.
   */
  async function deny(): Promise<void> {
    if (explanation.allowed?.network !== address) {
      await addresses.list('deny', address);
      return;
    }
    const { network, note, until } = explanation.allowed;
    const allowance: Entry = { network, note, expires: until };
    const denial: Entry = { network, note: '', expires: null };
    if ((await removeFromList('allow', [allowance], 'nothing')) === 0) return;
    await addToList(
      'deny',
      [denial],
      () =>
        void removeFromList('deny', [denial], 'nothing').then(() =>
          addToList('allow', [allowance], 'nothing'),
        ),
    );
  }

  async function act({ refused, run }: Action): Promise<void> {
    if (refused !== null || run === null || busy) return;
    busy = true;
    try {
      await run();
    } finally {
      busy = false;
    }
    onchange();
  }
</script>

<section data-tone={tone}>
  <div class="text">
    <h2 class="tabular">{verdictText(explanation, clock.now)}</h2>
    {#if isUnknown}<p>{ip.unknown}</p>
    {:else if reason !== null}<p>{reason}</p>
    {:else}<p lang="en">{forPage(sentence(explanation.sentence), clock.now)}</p>{/if}
    {#if remainingCauseText !== null}<p>{remainingCauseText}</p>{/if}
    {#if explanation.behind !== null}<p class="behind">{ip.behind}</p>{/if}
  </div>
  <div class="actions" role="group" aria-label={ip.actions}>
    {#each actions.filter(({ needs }) => may(needs)) as action, index (index)}
      <button
        type="button"
        class="button"
        aria-disabled={action.refused !== null || action.run === null || busy}
        title={action.refused}
        onclick={() => void act(action)}
      >
        {action.name}
      </button>
    {/each}
  </div>
  {#if left?.state === 'running'}
    <svg viewBox="0 0 100 2" preserveAspectRatio="none" aria-hidden="true">
      <rect width={left.share * 100} height="2" class:soon={left.soon} />
    </svg>
  {/if}
</section>

<style>
  section {
    position: relative;
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 14px 32px;
    margin-top: 16px;
    padding: 16px 20px;
    border-inline-start: 4px solid var(--line-strong);
    background: var(--panel);
  }

  section[data-tone='bad'] {
    border-color: var(--bad);
  }

  section[data-tone='good'] {
    border-color: var(--good);
  }

  .text {
    flex: 1 1 420px;
    min-width: 0;
  }

  h2 {
    font-size: 18px;
    line-height: 26px;
    text-wrap: balance;
  }

  p {
    max-width: 76ch;
    color: var(--dim);
    overflow-wrap: anywhere;
  }

  .behind {
    color: var(--warn-text);
  }

  .actions {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
  }

  svg {
    position: absolute;
    inset: auto 0 0;
    width: 100%;
    height: 2px;
  }

  rect {
    fill: var(--bad);
  }

  .soon {
    fill: var(--warn);
  }
</style>
