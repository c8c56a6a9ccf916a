<!-- What a host reports about its firewall, its sensor and its versions. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Host } from '../../lib/dto';
  import { formatNumber, fullTime } from '../../lib/format';
  import { visible } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import HostText from '../../components/HostText.svelte';
  import { daysSince } from './hosts';

  const { host }: { host: Host } = $props();

  const say = words.hosts;

  const facts = $derived.by((): [name: string, text: string | null | undefined, explanation?: string][] => {
    const { excluded, version, kernel, sensor, reports, geo, drop_delay: delay } = host;
    const built = geo?.built_at;
    return [
      [say.state, excluded && say.excludedBy(visible(excluded.by))],
      [say.version, version],
      [say.kernel, kernel],
      [say.sensorOn, sensor && visible(sensor.source)],
      [say.sensor, sensor && say.packets(sensor.packets)],
      [say.messages, sensor && formatNumber(sensor.sip_messages)],
      [say.malformed, sensor && formatNumber(sensor.malformed)],
      [say.lostPackets, sensor && formatNumber(sensor.dropped), say.lostTitle],
      delay === null
        ? [say.delay, say.noDelay, say.noDelayTitle]
        : [
            say.delay,
            `${say.milliseconds(delay.p50_us)} (${say.atMost(say.milliseconds(delay.p99_us))})`,
            say.delayTitle,
          ],
      built
        ? [say.database, say.days(daysSince(built, clock.now)), say.builtAt(fullTime(built))]
        : [say.database, geo && say.noCountries],
      [
        say.reports,
        reports &&
          (reports.last_at === null
            ? say.noReport(reports.listen)
            : say.reportsCame(reports.received, reports.listen, fullTime(reports.last_at))),
      ],
    ];
  });
  const sentences = $derived([
    [say.firewall, host.firewall.reason],
    [say.countries, host.geo?.problem],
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
        <dd><HostText text={visible(text)} /></dd>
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
