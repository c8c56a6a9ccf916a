<!-- Backups or recovery points, and what can be done with each. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Ellipsis from '@lucide/svelte/icons/ellipsis-vertical';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { fullTime, shortTime } from '../../lib/format';
  import { attempt } from '../../state/attempt';
  import { clock } from '../../state/clock.svelte';
  import { questions } from '../../state/questions.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Menu from '../../components/Menu.svelte';
  import Timestamp from '../../components/Timestamp.svelte';
  import { lazyWithTexts } from '../servers/guest/lazy';
  import type { Point, Started } from '../compute/dto';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import State from '../compute/State.svelte';
  import { size } from '../compute/units';
  import { runAction, announceTask, mayAct } from '../compute/writes';

  interface Props {
    points: readonly Point[];
    label: string;
    /** Whether the points belong to several servers. */
    isMixed?: boolean;
    more?: Snippet<[Point]>;
  }

  const { points, label, isMixed = false, more }: Props = $props();

  const texts = words.compute;
  const id = $props.id();
  /** The API calls the restore test of a backup a check. */
  const restoreTest = $derived(
    points[0]?.kind === 'backup'
      ? { run: texts.check, last: texts.lastCheck, none: texts.notChecked }
      : { run: texts.kinds.drill, last: texts.lastRestoreTest, none: texts.noRestoreTest },
  );
  let restoring = $state.raw<Point | null>(null);
  let downloading = $state.raw<Point | null>(null);
  const downloadForm = lazyWithTexts(() => import('../servers/guest/DownloadForm.svelte'));
  let exporting = $state.raw<Point | null>(null);
  const exportForm = lazyWithTexts(() => import('../servers/archives/ExportForm.svelte'), 'archives');
  $effect(() => {
    if (exporting !== null) void exportForm.load();
  });

  function download(point: Point): Promise<void> {
    downloading = point;
    return downloadForm.load();
  }

  async function check({ id, vps: server }: Point): Promise<void> {
    const started = await attempt(server.name, () => api.write<Started>('POST', `/points/${id}/check`));
    if (started !== null) announceTask(server.name, 'drill', started);
  }

  async function remove({ id, vps: server, taken_at: at }: Point): Promise<void> {
    if (
      !(await questions.ask({
        title: texts.removePoint(server.name),
        text: texts.removePointHelp(fullTime(at)),
        yes: texts.remove,
        typed: server.name,
      }))
    )
      return;
    await runAction(server.name, texts.pointRemoved, () => api.write('DELETE', `/points/${id}`));
  }

  const restoreForm = lazyWithTexts(() => import('./RestoreForm.svelte'));
  $effect(() => {
    if (restoring !== null) void restoreForm.load();
  });
</script>

<table class="rows" aria-label={label}>
  <thead>
    <tr>
      {#if isMixed}<th>{texts.server}</th>{/if}<th>{texts.taken}</th><th>{texts.keptBy}</th><th>
        {texts.host}
      </th><th>
        {texts.size}
      </th><th>{restoreTest.last}</th><th><span class="unseen">{words.blocks.actions}</span></th>
    </tr>
  </thead>
  <tbody>
    {#each points as point, index (`${point.id} ${point.host.id} ${point.pool} ${point.kind} ${point.keeper}`)}
      {@const name = `${point.vps.name}, ${fullTime(point.taken_at)}`}
      <tr>
        {#if isMixed}
          <td class="wide">
            {#if point.vps_exists}<a href="/servers/{point.vps.id}?part=recovery">
                {point.vps.name}
              </a>{:else}{point.vps.name} <span class="dim">{texts.deleted}</span>{/if}
          </td>
        {/if}
        <th scope="row" class="wide"><Timestamp at={point.taken_at} /></th>
        <td>{texts.pointKinds[point.kind]} {point.keeper ?? ''}</td>
        <td>
          {#if point.repository}{texts.inRepository}{:else}{point.host.name}
            <span class="dim">{point.pool}</span>{/if}
        </td>
        <td class="tabular nowrap" data-label={point.size_bytes === null ? undefined : texts.size}>
          {point.size_bytes === null ? '' : size(point.size_bytes)}
        </td>
        <td data-label={restoreTest.last}>
          {#if point.check !== null}<State
              state={point.check.state}
              isTask
            />{:else if point.kind !== 'base'}<span class="dim">{restoreTest.none}</span>{/if}
          {#if point.check?.state === 'passed' && point.check.at !== null}<span class="dim small nowrap">
              {shortTime(point.check.at, clock.now)}
            </span>{/if}
          {#if point.check?.state === 'failed'}<p class="dim small">
              {#if point.check.problem}<Reason {...reasonOf(point.check.problem)} />{:else}{texts.silent}{/if}
            </p>{/if}
        </td>
        <td class="act wide">
          <div>
            {@render more?.(point)}
            {#if mayAct('vps.edit')}<ActionButton
                kind="small"
                label={texts.named(texts.restore, name)}
                onclick={() => (restoring = point)}
              >
                {texts.restore}
              </ActionButton>{/if}
            {#if mayAct('vps.edit') || mayAct('vps.enter') || mayAct('replication.edit')}
              <button
                type="button"
                class="button small plain"
                popovertarget="{id}-{index}"
                aria-label={texts.menu(name)}
                title={texts.menu(name)}
              >
                <Ellipsis size={16} strokeWidth={1.75} />
              </button>
              <Menu id="{id}-{index}" label={name}>
                {#if mayAct('vps.edit')}<ActionButton
                    kind="item"
                    label={texts.named(restoreTest.run, name)}
                    onclick={() => check(point)}
                  >
                    {restoreTest.run}
                  </ActionButton>{/if}
                {#if point.engine === 'lxc' && mayAct('vps.enter')}<ActionButton
                    kind="item"
                    label="{texts.downloadFile}: {name}"
                    onclick={() => download(point)}
                  >
                    {texts.downloadFile}
                  </ActionButton>{/if}
                {#if mayAct('vps.enter')}<ActionButton
                    kind="item"
                    label={texts.named(texts.export, name)}
                    onclick={() => (exporting = point)}
                  >
                    {texts.export}
                  </ActionButton>{/if}
                {#if mayAct('replication.edit')}<ActionButton
                    kind="item"
                    label={texts.named(texts.remove, name)}
                    onclick={() => remove(point)}
                  >
                    {texts.remove}
                  </ActionButton>{/if}
              </Menu>
            {/if}
          </div>
        </td>
      </tr>
    {/each}
  </tbody>
</table>

{#if restoring !== null && restoreForm.Component !== null}<restoreForm.Component
    point={restoring}
    onclose={() => (restoring = null)}
  />{/if}
{#if downloading !== null && downloadForm.Component !== null}<downloadForm.Component
    server={downloading.vps}
    point={downloading}
    onclose={() => (downloading = null)}
  />{/if}
{#if exporting !== null && exportForm.Component !== null}<exportForm.Component
    server={exporting.vps}
    point={exporting}
    onclose={() => (exporting = null)}
  />{/if}

<style>
  p {
    max-width: 34ch;
    margin: 0;
    overflow-wrap: anywhere;
  }

  div {
    display: inline-flex;
    flex-wrap: wrap;
    gap: 4px;
  }

  .button.plain {
    padding-inline: 5px;
  }
</style>
