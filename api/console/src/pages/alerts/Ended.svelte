<!-- The alerts that have ended, the latest first. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAllBy } from '../../lib/all';
  import { duration, instant } from '../../lib/countdown';
  import type { Alert } from '../../lib/dto';
  import { shortTime } from '../../lib/format';
  import { forPage } from '../../lib/host-sentence';
  import { escapeInvisible } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import { Polled } from '../../state/polled.svelte';
  import HostText from '../../components/HostText.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import Pagination, { pageIn } from '../compute/Pagination.svelte';
  import { affectedBy } from './affected';
  import Affected from './Affected.svelte';
  import { detailOf, matching, describeAlerts } from './rows';

  const { query }: { query: string } = $props();

  const PER = 10;
  const texts = words.alerts;
  const all = new Polled<Alert[]>(() => '/alerts', {
    idleMs: 30_000,
    fetch: (path, signal) =>
      getAllBy<Alert>(({ id, ended_at: end }) => `${id} ${end}`, path, signal, { ended: 'true' }),
  });
  $effect(() => all.follow());

  const ended = $derived(
    matching(all.value ?? [], query)
      .flatMap((alert) => (alert.ended_at === null ? [] : [{ alert, end: alert.ended_at }]))
      .sort((a, b) => instant(b.end) - instant(a.end)),
  );
</script>

<Section title={texts.ended}>
  <Loading resource={all} />
  {#if ended.length > 0}
    <table class="rows" aria-label={texts.ended}>
      <thead>
        <tr><th>{texts.alert}</th><th>{texts.began}</th><th>{texts.end}</th><th>{texts.lasted}</th></tr>
      </thead>
      <tbody>
        {#each ended.slice((pageIn('ended') - 1) * PER, pageIn('ended') * PER) as { alert, end } (`${alert.id} ${end}`)}
          {@const { headline } = describeAlerts([alert])}
          {@const detail = detailOf(alert)}
          <tr>
            <th scope="row" class="wide">
              {headline}
              {#if detail !== null}<p class="dim small">
                  <HostText text={escapeInvisible(forPage(detail, clock.now))} />
                </p>{/if}
              {#if alert.subject.type !== 'server'}<Affected affected={affectedBy([alert])} />{/if}
            </th>
            <td class="tabular nowrap" data-label={texts.began}>
              {alert.since === null ? '' : shortTime(alert.since, clock.now)}
            </td>
            <td class="tabular nowrap" data-label={texts.end}>{shortTime(end, clock.now)}</td>
            <td class="tabular nowrap" data-label={texts.lasted}>
              {alert.since === null ? '' : duration(instant(end) - instant(alert.since))}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Pagination name="ended" total={ended.length} per={PER} />
  {:else if all.value !== null}
    <p class="dim">{query === '' ? texts.noneEnded : words.blocks.nothing}</p>
  {/if}
</Section>

<style>
  .wide {
    overflow-wrap: anywhere;
  }
</style>
