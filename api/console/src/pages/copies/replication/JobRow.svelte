<!-- A job, how its last run went, and its buttons. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { duration } from '../../../lib/countdown';
  import { shortTime } from '../../../lib/format';
  import { attempt } from '../../../state/attempt';
  import { clock } from '../../../state/clock.svelte';
  import { refresh } from '../../../state/polled.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { route } from '../../../state/route.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import MoreMenu from '../../../components/MoreMenu.svelte';
  import type { Job, RunStarted } from '../../compute/dto';
  import State from '../../compute/State.svelte';
  import { runAction, mayAct } from '../../compute/writes';
  import { inZone } from './jobs';

  const { job, onedit }: { job: Job; onedit: () => void } = $props();

  const MAX_NAMES = 3;
  const texts = words.jobs;
  const computeTexts = words.compute;
  const name = $derived(job.name);
  const path = $derived(`/schedules/${name}`);
  const servers = $derived(
    job.vps.length > 0 && job.vps.length <= MAX_NAMES
      ? job.vps.map((server) => server.name).join(', ')
      : computeTexts.servers(job.vps.length),
  );
  const target = $derived(
    job.to_site !== null
      ? texts.site(job.to_site)
      : job.to_auto
        ? texts.toAnyHost
        : (job.dataset ?? job.to?.name),
  );
  const toggles = $derived(job.enabled ? texts.pause : texts.resume);

  async function runNow(): Promise<void> {
    const started = await attempt(name, () => api.write<RunStarted>('POST', `${path}/runs`));
    if (started === null) return;
    route.go(route.with({ job: name, run: started.run, runs: null }));
    await refresh();
  }

  async function remove(): Promise<void> {
    if (
      !(await questions.ask({
        title: computeTexts.named(computeTexts.remove, name),
        text: job.to_site === null ? texts.removeHelp[job.kind] : texts.removeToSite,
        yes: computeTexts.remove,
        typed: name,
      }))
    )
      return;
    await runAction(name, computeTexts.removed(name), () => api.write('DELETE', path));
  }
</script>

<tr>
  <th scope="row" class="wide">
    <a href={route.with({ job: name, runs: null })}><strong>{name}</strong></a>
    {#if job.follows_defaults}<span
        class="mark small"
        title={job.of_cluster ? texts.ofClusterHelp : undefined}
      >
        {job.of_cluster ? texts.ofCluster : texts.followsDefaults}
      </span>{/if}
    <div class="dim small">
      {servers} → {target}{job.keep === null ? '' : ` · ${texts.keeps(job.keep)}`}
    </div>
  </th>
  <td class="wide">
    {texts.every(job.every_minutes)}{#if job.at !== null}<div
        class="dim small"
        title="{job.at} {job.time_zone}"
      >
        {texts.from(inZone(job.at, job.time_zone, Date.now()))}
      </div>{/if}
  </td>
  {#if job.failover !== null}
    <td class="wide" data-label={texts.failover} title={texts.failoversHelp[job.failover]}>
      {texts.failovers[job.failover]}
      {#if job.failover === 'automatic' && job.effective_max_age_seconds !== null}<div class="dim small">
          {texts.upToAge(duration(job.effective_max_age_seconds * 1000))}
        </div>{/if}
    </td>
  {:else if job.to_site !== null}
    <td class="wide" data-label={texts.failover} title={texts.atSiteHelp}>{texts.atSite}</td>
  {/if}
  <td class="tabular nowrap" data-label={texts.next}>
    {#if !job.enabled}<State state="paused" />{:else if job.next_run_at !== null}{shortTime(
        job.next_run_at,
        clock.now,
      )}{/if}
  </td>
  <td data-label={texts.last}>
    {#if job.last_run === null}<span class="dim">{texts.noRun}</span>{:else}<a
        href={route.with({ job: name, run: job.last_run.id })}
      >
        <State state={job.last_run.state} isTask />
      </a>{/if}
    {#if job.without_servers && !job.follows_defaults}<div class="small warn">{texts.empty}</div>{/if}
    {#if job.slow_link}<div class="small warn">{texts.slowLink}</div>{/if}
    {#if job.cycle_too_short}<div class="small warn">{texts.tooShort}</div>{/if}
  </td>
  <td class="act wide">
    {#if mayAct('replication.edit')}
      <div class="buttons">
        <ActionButton kind="small" label="{texts.runNow}: {name}" onclick={runNow}>
          {texts.runNow}
        </ActionButton>
        <MoreMenu label={computeTexts.menu(name)}>
          <ActionButton
            kind="item"
            label={computeTexts.named(toggles, name)}
            onclick={() =>
              runAction(name, computeTexts.saved(name), () =>
                api.write('PATCH', path, { enabled: !job.enabled }),
              )}
          >
            {toggles}
          </ActionButton>
          {#if !job.of_cluster}
            <ActionButton kind="item" label={computeTexts.named(computeTexts.edit, name)} onclick={onedit}>
              {computeTexts.edit}
            </ActionButton>
            <ActionButton kind="item" label={computeTexts.named(computeTexts.remove, name)} onclick={remove}>
              {computeTexts.remove}
            </ActionButton>
          {/if}
        </MoreMenu>
      </div>
    {/if}
  </td>
</tr>

<style>
  .warn {
    color: var(--warn-text);
  }

  .mark {
    margin-inline-start: 6px;
    padding: 1px 6px;
    border-radius: var(--round);
    background: var(--accent-wash);
    white-space: nowrap;
  }

  .buttons {
    display: inline-flex;
    gap: 4px;
  }
</style>
