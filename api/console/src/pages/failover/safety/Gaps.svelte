<!-- The gaps in the answer, each with its servers and the button that closes it. -->
<script lang="ts">
  import { words } from '../../../words';
  import ActionButton from '../../../components/ActionButton.svelte';
  import type { Gap } from '../../compute/dto';
  import { runNowFor, lacking, resume, setOwn, testMail, whyNoDefaults } from './actions';
  import { remedyOf, describeGap, type Remedy } from './answer';
  import { lazyBalance, lazyDefaults } from './lazy';
  import Names from './Names.svelte';

  const { gaps }: { gaps: readonly Gap[] } = $props();

  const defaults = lazyDefaults();
  const balance = lazyBalance();
  /** The remedy whose dialog is open. The dialog stays open after its gap has closed. */
  let openRemedy = $state.raw<Remedy | null>(null);
  const onclose = () => (openRemedy = null);
  $effect(() => {
    if (openRemedy !== null) void (openRemedy.kind === 'balance' ? balance : defaults).load();
  });

  function whyNot({ kind }: Remedy): string | null {
    if (kind === 'defaults') return whyNoDefaults();
    if (kind === 'settings') return lacking('vps.edit', 'replication.edit');
    return lacking(
      kind === 'balance' ? 'vps.takeover' : kind === 'test-mail' ? 'settings.edit' : 'replication.edit',
    );
  }

  async function close(remedy: Remedy, { servers }: Gap): Promise<void> {
    if (remedy.kind === 'settings') await setOwn(remedy.text, remedy.change, servers);
    else if (remedy.kind === 'replicate' || remedy.kind === 'backup') await runNowFor(remedy.kind, servers);
    else if (remedy.kind === 'resume') await resume(remedy.job);
    else if (remedy.kind === 'test-mail') await testMail();
    else openRemedy = remedy;
  }
</script>

{#if gaps.length > 0}
  <ul aria-label={words.safety.gapList}>
    {#each gaps as gap (gap.kind)}
      {@const { headline, advice } = describeGap(gap)}
      {@const remedy = remedyOf(gap)}
      <li>
        <div>
          <p><strong>{headline}</strong> {advice}</p>
          {#if gap.servers.length > 0}<Names names={gap.servers} />{/if}
        </div>
        {#if remedy?.kind === 'link'}<a class="button small" href={remedy.href}>{remedy.text}</a>
        {:else if remedy !== null}<ActionButton
            kind="small"
            refused={whyNot(remedy)}
            onclick={() => close(remedy, gap)}
          >
            {remedy.text}
          </ActionButton>{/if}
      </li>
    {/each}
  </ul>
{/if}

{#if openRemedy?.kind === 'defaults' && defaults.Component !== null}<defaults.Component
    proposed={openRemedy.change}
    {onclose}
  />{:else if openRemedy?.kind === 'balance' && balance.Component !== null}<balance.Component
    {onclose}
  />{/if}

<style>
  ul {
    margin-top: 12px;
  }

  li {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 24px;
    margin-top: 4px;
    padding: 6px 8px 6px 12px;
    border-inline-start: 3px solid var(--warn);
  }

  /* A button may name a job or a dataset, and must still fit a phone. */
  li > :global(.button) {
    white-space: normal;
    overflow-wrap: anywhere;
  }

  div {
    flex: 1 1 360px;
    min-width: 0;
    overflow-wrap: anywhere;
  }
</style>
