<!-- One call: its verdict, its legs with their audio over time, and its messages. -->
<script lang="ts">
  import { words } from '../../../words';
  import { query } from '../../../lib/api';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Loading from '../../../components/Loading.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { decimal } from '../../compute/units';
  import type { Trace } from './dto';
  import Legs from './Legs.svelte';
  import type { Scope } from './links';
  import Messages from './Messages.svelte';
  import Timeline from './Timeline.svelte';
  import { isFaulty, lasts, lengthOf, verdictOf } from './verdict';

  const { scope, id }: { scope: Scope; id: string } = $props();

  const texts = words.calls;
  const params = $derived({ ...scope, call: id });
  const trace = new Polled<Trace>(() => `/calls/trace${query(params)}`, {
    isBusy: ({ call }) => call !== null && lasts(call),
  });
  $effect(() => trace.follow());

  const call = $derived(trace.value?.call ?? null);
</script>

{#if trace.problem?.status === 404}<EmptyState text={texts.unknownCall} />{:else}<Loading
    resource={trace}
  />{/if}
{#if call !== null}
  {@const { headline, why } = verdictOf(call)}
  <section aria-label={texts.result}>
    <h2 class:faulty={isFaulty(call)}>{headline}</h2>
    <p>{why}</p>
  </section>
  <Facts
    facts={[
      [texts.from, call.from],
      [texts.to, call.to],
      [texts.began, shortTime(call.at, clock.now)],
      [texts.length, lengthOf(call)],
      [texts.endedBy, call.ended_by && texts.enders[call.ended_by]],
      [texts.trunk, call.trunk],
      [texts.estimatedMos, call.mos === null ? null : decimal(call.mos)],
    ]}
  />
  <Legs {scope} {call} />
  <Timeline legs={call.legs} />
{/if}
{#if trace.value !== null}
  <Messages
    title={texts.messages}
    trace={trace.value}
    {params}
    file="call-{id}"
    isLive={call !== null && lasts(call)}
  />
{/if}

<style>
  section {
    margin-top: 16px;
    overflow-wrap: anywhere;
  }

  h2 {
    font-size: 18px;
    line-height: 28px;
  }

  .faulty {
    color: var(--warn-text);
  }
</style>
