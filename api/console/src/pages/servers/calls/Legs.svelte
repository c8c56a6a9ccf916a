<!-- The legs of a call, and the streams of their audio. -->
<script lang="ts">
  import { words } from '../../../words';
  import { formatNumber } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import Address from '../../../components/Address.svelte';
  import Section from '../../../components/Section.svelte';
  import UserAgent from '../../../components/UserAgent.svelte';
  import { decimal } from '../../compute/units';
  import type { Call, Leg } from './dto';
  import { callsPage, type Scope } from './links';
  import { millis, percent } from './verdict';

  const { scope, call }: { scope: Scope; call: Call } = $props();

  const texts = words.calls;
  const streams = $derived(call.legs.flatMap((leg) => leg.streams.map((stream) => ({ leg, stream }))));
  const METRICS: [name: string, valueOf: (stream: Leg['streams'][number]) => string][] = [
    [texts.packets, ({ packets }) => formatNumber(packets)],
    [
      texts.lost,
      ({ lost, loss_percent: share }) => (lost === 0 ? '0' : `${formatNumber(lost)} (${percent(share)})`),
    ],
    [texts.bursts, ({ bursts }) => formatNumber(bursts)],
    [texts.late, ({ late }) => formatNumber(late)],
    [
      texts.jitter,
      ({ mean_jitter_ms: mean, jitter_ms: max }) =>
        mean === null || max === null ? '–' : `${decimal(mean)} / ${millis(max)}`,
    ],
    ['MOS', ({ mos }) => decimal(mos)],
    [texts.worstMos, ({ worst_mos: mos }) => decimal(mos)],
  ];

  function notesOf(leg: Leg): string {
    const { outcome, status, encrypted, round_trip_ms: trip, reported_loss_percent: loss } = leg;
    return [
      outcome && texts.outcomes[outcome],
      status !== null && `SIP ${status}`,
      encrypted && texts.encrypted,
      trip !== null && texts.roundTrip(millis(trip)),
      loss !== null && texts.reportedLoss(percent(loss)),
    ]
      .filter(Boolean)
      .join(' · ');
  }
</script>

<Section title={texts.legs} about={call.joined_by_guess ? `${texts.guessed} ${texts.guessedHelp}` : ''}>
  <table class="rows" aria-label={texts.legs}>
    <thead>
      <tr>
        <th>{texts.peer}</th><th>{texts.address}</th><th>{words.blocks.userAgent}</th><th>{texts.result}</th>
      </tr>
    </thead>
    <tbody>
      {#each call.legs as leg, index (index)}
        <tr>
          <th scope="row" class="wide">
            <span class="dim">{leg.inbound ? texts.enders.caller : texts.enders.callee}:</span>
            {leg.side === 'carrier' && leg.side_is_guess ? texts.eitherSide : texts.sides[leg.side]}
            {#if leg.account !== ''}<a class="mono" href={callsPage(scope, { account: leg.account })}>
                <bdi>{safeText(leg.account)}</bdi>
              </a>{/if}
          </th>
          <td><Address address={leg.address} /></td>
          <td class="cut"><UserAgent text={leg.user_agent} known={false} /></td>
          <td>{notesOf(leg)}</td>
        </tr>
      {/each}
    </tbody>
  </table>
</Section>

{#if streams.length > 0}
  <Section title={texts.audio}>
    <table class="rows" aria-label={texts.audio}>
      <thead>
        <tr>
          <th>{texts.stream}</th>{#each METRICS as [name] (name)}<th class="number">{name}</th>{/each}
        </tr>
      </thead>
      <tbody>
        {#each streams as { leg, stream }, index (index)}
          <tr>
            <th scope="row" class="wide">
              {stream.inbound ? texts.from : texts.to}
              <bdi>{safeText(leg.account) || leg.address}</bdi>
              <div class="dim small">
                {stream.source} → {stream.destination} · <bdi>{safeText(stream.codec)}</bdi>
              </div>
            </th>
            {#each METRICS as [name, valueOf] (name)}<td class="number" data-label={name}>
                {valueOf(stream)}
              </td>{/each}
          </tr>
        {/each}
      </tbody>
    </table>
    <p class="dim small">
      {texts.mosScale}
      {streams.some(({ leg }) => leg.round_trip_ms === null) ? texts.listeningOnly : ''}
    </p>
  </Section>
{:else if call.state === 'completed'}
  <Section title={texts.audio}><p class="dim">{texts.noAudio}</p></Section>
{/if}

<style>
  .wide {
    overflow-wrap: anywhere;
  }
</style>
