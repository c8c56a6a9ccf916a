<!--
  The recovery points that a site keeps of its source. At the source, the list comes from the site.
-->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { instant } from '../../lib/countdown';
  import { fullTime, shortTime } from '../../lib/format';
  import { safeText } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import { Polled } from '../../state/polled.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import Timestamp from '../../components/Timestamp.svelte';
  import type { Site, SitePoints } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import State from '../compute/State.svelte';
  import Pagination, { pageIn } from '../compute/Pagination.svelte';
  import type { OpenForm } from './open-form';
  import { mayTakeOver } from './rights';
  import { space } from './sites';

  const { site, openForm }: { site: Site; openForm: OpenForm } = $props();

  const PER = 25;
  const texts = words.sites;
  const computeTexts = words.compute;
  const points = new Polled<SitePoints>(
    () => `/sites/${site.name}/points${api.query({ per: PER, page: pageIn('page') })}`,
  );
  $effect(() => points.follow());

  const offersTakeover = $derived(site.role === 'source' && mayTakeOver());
</script>

<Section
  title={texts.parts.points}
  about={points.value === null
    ? ''
    : `${texts.points(points.value.total)} · ${space(points.value.used_bytes, points.value.quota_bytes)}`}
>
  <Loading resource={points} />
  {#if points.value?.total === 0}
    <EmptyState text={texts.noPoints} />
  {:else if points.value !== null}
    <table class="rows" aria-label={texts.parts.points}>
      <thead>
        <tr>
          <th>{computeTexts.server}</th><th>{computeTexts.taken}</th><th>{texts.heldUntil}</th><th>
            {texts.lastRestoreTest}
          </th>{#if offersTakeover}<th><span class="unseen">{words.blocks.actions}</span></th>{/if}
        </tr>
      </thead>
      <tbody>
        {#each points.value.items as point, index (index)}
          {@const name = safeText(point.vps.name)}
          {@const servers = site.servers.filter(
            ({ id, taken_over: isTaken }) => id === point.vps.id && !isTaken,
          )}
          <tr>
            <th scope="row"><strong><bdi>{name}</bdi></strong></th>
            <td><Timestamp at={point.taken_at} /></td>
            <td class="wide tabular" data-label={texts.heldUntil} title={fullTime(point.held_until)}>
              {instant(point.held_until) > clock.now ? shortTime(point.held_until, clock.now) : '–'}
            </td>
            <td class="wide" data-label={texts.lastRestoreTest}>
              {#if point.check === null}<span class="dim">{computeTexts.noRestoreTest}</span>{:else}<State
                  state={point.check}
                  isTask
                />{/if}
            </td>
            {#if offersTakeover}
              <td class="act wide">
                {#if servers.length > 0}
                  <ActionButton
                    kind="small"
                    label={computeTexts.named(texts.takeOver, `${name}, ${fullTime(point.taken_at)}`)}
                    onclick={() => openForm({ form: 'takeover', servers, point })}
                  >
                    {texts.takeOver}
                  </ActionButton>
                {/if}
              </td>
            {/if}
          </tr>
        {/each}
      </tbody>
    </table>
    <Pagination name="page" total={points.value.total} per={PER} />
    <p class="dim small">{texts.heldHelp}</p>
  {/if}
</Section>

<style>
  p {
    margin-top: 8px;
  }
</style>
