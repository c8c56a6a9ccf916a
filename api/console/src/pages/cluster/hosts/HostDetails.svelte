<!-- What a host reports about its firewall, its sensor and its versions. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Host } from '../../../lib/dto';
  import { formatNumber, fullTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import HostText from '../../../components/HostText.svelte';
  import { daysSince } from './hosts';

  const { host }: { host: Host } = $props();

  const texts = words.hosts;

  const facts = $derived.by((): [name: string, text: string | null | undefined, explanation?: string][] => {
    const { excluded, version, kernel, sensor, reports, geo, drop_delay: delay } = host;
    const built = geo?.built_at;
    return [
      [texts.state, excluded && texts.excludedBy(safeText(excluded.by))],
      [texts.version, version],
      [texts.kernel, kernel],
      [texts.sensorOn, sensor && safeText(sensor.source)],
      [texts.sensor, sensor && texts.packets(sensor.packets)],
      [texts.messages, sensor && formatNumber(sensor.sip_messages)],
      [texts.malformed, sensor && formatNumber(sensor.malformed)],
      [texts.lostPackets, sensor && formatNumber(sensor.dropped), texts.lostTitle],
      delay === null
        ? [texts.delay, texts.noDelay, texts.noDelayTitle]
        : [
            texts.delay,
            `${texts.milliseconds(delay.p50_us)} (${texts.atMost(texts.milliseconds(delay.p99_us))})`,
            texts.delayTitle,
          ],
      built
        ? [texts.database, texts.days(daysSince(built, clock.now)), texts.builtAt(fullTime(built))]
        : [texts.database, geo && texts.noCountries],
      [
        texts.reports,
        reports &&
          (reports.last_at === null
            ? texts.noReport(reports.listen)
            : texts.reportsCame(reports.received, reports.listen, fullTime(reports.last_at))),
      ],
    ];
  });
  const sentences = $derived([
    [texts.firewall, host.firewall.reason],
    [texts.countries, host.geo?.problem],
  ]);
</script>

<dl>
  {#each facts as [name, text, title] (name)}
    {#if text}<div {title}>
        <dt class="dim">{name}</dt>
        <dd>{text}</dd>
      </div>{/if}
  {/each}
  {#each sentences as [name, text] (name)}
    {#if text}<div class="long">
        <dt class="dim">{name}</dt>
        <dd><HostText text={safeText(text)} /></dd>
      </div>{/if}
  {/each}
</dl>

<style>
  dl {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(330px, 100%), 1fr));
    gap: 6px 32px;
    padding-block: 8px 12px;
  }

  dl div {
    display: grid;
    grid-template-columns: 150px minmax(0, 1fr);
    gap: 12px;
  }

  dl .long {
    grid-column: 1 / -1;
  }

  dd {
    overflow-wrap: anywhere;
  }
</style>
