<!-- The messages of a call or an account, as a ladder and as a capture file. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import type { Params } from '../../../lib/api';
  import { safeText } from '../../../lib/text';
  import { live } from '../../../state/live.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import Section from '../../../components/Section.svelte';
  import Remark from '../../compute/Remark.svelte';
  import { save } from '../guest/save';
  import type { Trace } from './dto';
  import Gaps from './Gaps.svelte';
  import { rungsOf } from './ladder';
  import Ladder from './Ladder.svelte';

  interface Props {
    title: string;
    trace: Trace;
    /** The parameters with which the trace was requested. */
    params: Params;
    /** The name of the capture file, without its ending. */
    file: string;
    isLive: boolean;
  }

  const { title, trace, params, file, isLive }: Props = $props();

  /** An account's ladder opens with this many messages, so that the newest is on the screen. */
  const NEWEST = 12;
  const texts = words.calls;
  const sending = new Sending();
  const leaving = new AbortController();
  let from = $state(untrack(() => (trace.call === null ? (trace.messages.at(-NEWEST)?.micros ?? 0) : 0)));
  const shown = $derived(trace.messages.filter(({ micros }) => micros >= from));
  $effect(() => () => leaving.abort());

  async function download(): Promise<void> {
    const name = `${file.replaceAll(/[^\w+-]/g, '_')}.pcap`;
    if (!sending.busy) await sending.run(() => save('/calls/capture', params, name, leaving.signal));
  }
</script>

<div>
  <Section {title} about={isLive && !live.paused ? texts.live : ''}>
    {#snippet actions()}
      {#if shown.length > 0}<button
          type="button"
          class="button small"
          aria-disabled={sending.busy}
          onclick={download}
        >
          {texts.download}
        </button>{/if}
    {/snippet}
    <div role="alert">
      {#if sending.problem !== null}<Remark tone="bad">
          <ErrorMessage text={safeText(sending.message)} />
        </Remark>{/if}
    </div>
    <Gaps gaps={trace.gaps} />
    {#if shown.length < trace.messages.length}
      <button type="button" class="link" onclick={() => (from = 0)}>
        {texts.showEarlier(trace.messages.length - shown.length)}
      </button>
    {:else if trace.more}<p class="dim">{texts.earlierLeftOut}</p>{/if}
    {#if shown.length > 0}
      <Ladder rungs={rungsOf(shown, trace.call?.legs ?? [])} />
      <p class="dim small">{texts.blanked}</p>
    {:else}<p class="dim">{texts.noMessages}</p>{/if}
  </Section>
</div>

<style>
  div {
    overflow-wrap: anywhere;
  }
</style>
