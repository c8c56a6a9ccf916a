<!-- The recovery points and backups of a server, and the ways to another host. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { fullTime, shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { isProvider, may, reachesAll } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Facts from '../../components/Facts.svelte';
  import Loading from '../../components/Loading.svelte';
  import Section from '../../components/Section.svelte';
  import BackupList from '../copies/BackupList.svelte';
  import type { Dataset, Point, Server } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import Points from '../copies/Points.svelte';
  import { mayAct } from '../compute/writes';
  import Age from './Age.svelte';
  import { testRestore, forms } from './open-form.svelte';

  const { server }: { server: Server } = $props();

  const texts = words.servers;
  const all = new Polled<Page<Point>>(() => `/vps/${server.id}/points${api.query({ per: 200 })}`, {
    isBusy: () => server.task !== null,
  });
  const datasets = new Polled<Page<Dataset>>(() => (may('host.read') ? '/datasets' : null));
  $effect(() => all.follow());
  $effect(() => datasets.follow());

  // Bases are left out, since they only serve the next incremental replication.
  const points = $derived(
    (all.value?.items ?? []).filter(({ kind }) => kind === 'replica' || kind === 'diverged'),
  );
  const isElsewhere = (point: Point) => point.kind === 'replica' && point.host.id !== server.host.id;
  const newest = $derived(points.find(isElsewhere));
  const sites = $derived(server.recovery?.copied_to_sites ?? []);
  const former = $derived(server.former_host?.name);
  const jobs = $derived<[string, string][]>([
    [texts.replicatedBy, server.replication_jobs.join(', ') || texts.noJobs],
    [
      texts.replicatedTo,
      [...(server.recovery?.copied_to ?? []).map(({ name }) => name), ...sites].join(', '),
    ],
    [texts.backedUpBy, server.backup_jobs.join(', ') || texts.noJobs],
  ]);
</script>

<Facts
  facts={[
    ...(isProvider() ? jobs : []),
    [texts.exclude, texts.exclusions[server.exclude_from_backup]],
    [
      texts.lastPassedRestoreTest,
      server.drilled_at === null ? texts.notYet : shortTime(server.drilled_at, clock.now),
    ],
  ]}
/>

<Section title={texts.points}>
  {#snippet actions()}
    {#if mayAct('vps.takeover')}
      {#if newest !== undefined}<ActionButton
          kind="small"
          onclick={() => testRestore(server, newest.host.id)}
        >
          {texts.restoreTestOn(newest.host.name)}
        </ActionButton>{/if}
      {#if former !== undefined}<ActionButton
          kind="small"
          onclick={() => (forms.open = { form: 'failback', server })}
        >
          {texts.failBackTo(former)}
        </ActionButton>{/if}
    {/if}
  {/snippet}
  <Loading resource={all} />
  {#if points.length > 0 || sites.length > 0}<p><Age recovery={server.recovery} /></p>{/if}
  {#each sites as site (site)}
    <p>
      {texts.pointsAt(site)}
      {#if may('host.read') && reachesAll()}<a href="/sites/{site}?part=points">{texts.toSite(site)}</a>{/if}
    </p>
  {/each}
  {#if points.length > 0}
    {#if mayAct('vps.takeover')}<p class="dim small about">{texts.restoreTestHelp}</p>{/if}
    <Points {points} label={texts.points}>
      {#snippet more(point)}
        {#if mayAct('vps.takeover') && isElsewhere(point)}
          <ActionButton
            kind="small"
            label={words.compute.named(texts.takeOver, fullTime(point.taken_at))}
            onclick={() => (forms.open = { form: 'takeover', servers: [server], point })}
          >
            {texts.takeOver}
          </ActionButton>
        {/if}
      {/snippet}
    </Points>
  {:else if server.shared_with?.length}<p>{texts.shared.canGoOn}</p>
  {:else if all.value !== null && sites.length === 0}
    <EmptyState text={texts.noPoints} help={texts.noPointsHelp} />
    {#if may('host.read')}<p><a href="/replication">{texts.toReplication}</a></p>{/if}
  {/if}
</Section>

<BackupList server={server.id} datasets={datasets.value?.items ?? []} />

<style>
  .about {
    margin-block: 4px 10px;
  }
</style>
