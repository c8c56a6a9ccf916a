<!--
  The servers that are copied to a site or from a source, with restore test, takeover and failback.
-->
<script lang="ts">
  import { words } from '../../words';
  import { safeText } from '../../lib/text';
  import { attempt } from '../../state/attempt';
  import ActionButton from '../../components/ActionButton.svelte';
  import Section from '../../components/Section.svelte';
  import Timestamp from '../../components/Timestamp.svelte';
  import type { Site } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import Remark from '../compute/Remark.svelte';
  import { mayAct } from '../compute/writes';
  import State from '../compute/State.svelte';
  import type { OpenForm } from './open-form';
  import { mayTakeOver } from './rights';
  import { takenOver } from './sites';
  import { report, startTasks } from './tasks';

  const { site, openForm }: { site: Site; openForm: OpenForm } = $props();

  const texts = words.sites;
  const computeTexts = words.compute;
  const isSource = $derived(site.role === 'source');
  const away = $derived(takenOver(site));
  const standingBy = $derived(site.servers.filter((server) => !server.taken_over));
  const meantToRun = $derived(
    standingBy.filter(({ at_source: state }) => (state ?? 'running') === 'running'),
  );

  async function testRestore(servers: Site['servers']): Promise<void> {
    const answer = await attempt(site.name, () => startTasks('drill', site, servers));
    if (answer !== null) report('drill', texts.restoreTest, answer, openForm);
  }
</script>

<Section title={words.titles.servers}>
  {#snippet actions()}
    {#if isSource && standingBy.length > 1}
      {#if mayAct('vps.edit')}<ActionButton kind="small" onclick={() => testRestore(standingBy)}>
          {texts.testAll}
        </ActionButton>{/if}
      {#if mayTakeOver() && meantToRun.length > 0}<ActionButton
          kind="small"
          onclick={() => openForm({ form: 'takeover', servers: meantToRun })}
        >
          {texts.takeOverAll}
        </ActionButton>{/if}
    {:else if !isSource && away.length > 1 && mayAct('vps.takeover')}
      <ActionButton kind="small" onclick={() => openForm({ form: 'failback', servers: away })}>
        {texts.failBackAll}
      </ActionButton>
    {/if}
  {/snippet}
  {#if !isSource && away.length > 0}<Remark>
      <strong>{texts.runsServers(site.name, away.length)}</strong>
      {texts.runsServersHelp}
    </Remark>{/if}
  {#if site.servers.length === 0}
    <EmptyState text={texts.noServers[site.role]} help={texts.noServersHelp[site.role]} />
  {:else}
    <table class="rows" aria-label={words.titles.servers}>
      <thead>
        <tr>
          <th>{computeTexts.server}</th><th>{texts.runs}</th><th>{texts.newest}</th>{#if isSource}<th>
              {texts.lastRestoreTest}
            </th>{/if}<th><span class="unseen">{words.blocks.actions}</span></th>
        </tr>
      </thead>
      <tbody>
        {#each site.servers as server (server.id)}
          {@const name = safeText(server.name)}
          <tr>
            <th scope="row" class="wide">
              {#if isSource}<strong><bdi>{name}</bdi></strong>{:else}<a href="/servers/{server.id}">
                  <strong>{name}</strong>
                </a>{/if}
              {#if server.customer}<div class="dim small"><bdi>{safeText(server.customer)}</bdi></div>{/if}
              {#if server.points !== null}<div class="dim small">{texts.points(server.points)}</div>{/if}
            </th>
            <td class="wide" data-label={texts.runs}>
              {#if server.running_as !== null}<a href="/servers/{server.id}">
                  {texts.runsHereAs(server.running_as)}
                </a>
              {:else if server.taken_over}<span class="warn">{texts.runsAt(site.name)}</span>
              {:else}{isSource ? texts.standsBy : texts.runsHere}{/if}
              {#if server.at_source && server.at_source !== 'running'}<div class="warn small">
                  {texts.sourceStates[server.at_source]}
                </div>{/if}
              {#if server.would_lose && !server.taken_over}<div class="warn small">
                  {texts.wouldLose(server.would_lose)}
                </div>{/if}
            </td>
            <td class="wide" data-label={texts.newest}>
              {#if server.newest_point_at === null}<span class="dim">{texts.noneYet}</span>{:else}<Timestamp
                  at={server.newest_point_at}
                />{/if}
            </td>
            {#if isSource}
              <td class="wide" data-label={texts.lastRestoreTest}>
                {#if server.check === null}<span class="dim">{computeTexts.noRestoreTest}</span>{:else}<State
                    state={server.check.state}
                    isTask
                  />{/if}
                {#if server.check?.problem}<div class="dim small">
                    <Reason {...reasonOf(server.check.problem)} />
                  </div>{/if}
              </td>
            {/if}
            <td class="act wide">
              {#if isSource && !server.taken_over}
                {#if mayAct('vps.edit')}<ActionButton
                    kind="small"
                    label={computeTexts.named(texts.restoreTest, name)}
                    onclick={() => testRestore([server])}
                  >
                    {texts.restoreTest}
                  </ActionButton>{/if}
                {#if mayTakeOver()}<ActionButton
                    kind="small"
                    label={computeTexts.named(texts.takeOver, name)}
                    onclick={() => openForm({ form: 'takeover', servers: [server] })}
                  >
                    {texts.takeOver}
                  </ActionButton>{/if}
              {:else if !isSource && server.taken_over && mayAct('vps.takeover')}
                <ActionButton
                  kind="small"
                  label={computeTexts.named(texts.failBack, name)}
                  onclick={() => openForm({ form: 'failback', servers: [server] })}
                >
                  {texts.failBack}
                </ActionButton>
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    <p class="dim small">
      {!isSource ? texts.takeOverThere : away.length > 0 ? texts.failBackThere : texts.restoreTestHelp}
    </p>
  {/if}
</Section>

<style>
  p {
    margin-top: 8px;
  }

  .warn {
    color: var(--warn-text);
  }
</style>
