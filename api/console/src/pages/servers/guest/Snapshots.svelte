<!-- The snapshots of a server, and the buttons that copy files in and out. -->
<script lang="ts">
  import { words } from '../../../words';
  import { getAllBy } from '../../../lib/all';
  import * as api from '../../../lib/api';
  import { fullTime } from '../../../lib/format';
  import { attempt } from '../../../state/attempt';
  import { Polled } from '../../../state/polled.svelte';
  import { questions } from '../../../state/questions.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import type { Point, Started, Server } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { runAction, announceTask, mayAct } from '../../compute/writes';
  import DownloadForm from './DownloadForm.svelte';
  import SnapshotForm from './SnapshotForm.svelte';
  import UploadForm from './UploadForm.svelte';

  interface Props {
    server: Server;
    /** Whether the user may copy this server's files. */
    hasFiles: boolean;
    /** Why the server cannot be changed now; null if it can. */
    refused: string | null;
  }

  const { server, hasFiles, refused }: Props = $props();

  const texts = words.guest;
  const computeTexts = words.compute;
  const keyOf = ({ id, kind, host, pool }: Point) => `${id} ${kind} ${host.id} ${pool}`;
  const points = new Polled<Point[]>(() => `/vps/${server.id}/points`, {
    fetch: (path, signal) => getAllBy(keyOf, path, signal),
    isBusy: () => server.task !== null,
  });
  $effect(() => points.follow());

  const snapshots = $derived((points.value ?? []).filter(({ kind }) => kind === 'snapshot'));
  let open = $state.raw<{ form: 'snapshot' | 'upload' } | { form: 'download'; point: Point | null } | null>(
    null,
  );
  const onclose = () => (open = null);

  async function rollBack({ id, taken_at: at }: Point, label: string): Promise<void> {
    if (
      !(await questions.ask({
        title: texts.rollBackTo(label),
        text: texts.replaceAbout(server.name, fullTime(at)),
        yes: texts.rollBack,
      }))
    )
      return;
    const started = await attempt(server.name, () =>
      api.write<Started>('POST', `/vps/${server.id}/rollback`, { to: id }),
    );
    if (started !== null) announceTask(server.name, 'rollback', started);
  }

  async function remove({ taken_at: at }: Point, label: string): Promise<void> {
    if (
      !(await questions.ask({
        title: computeTexts.named(computeTexts.remove, label),
        text: computeTexts.removePointHelp(fullTime(at)),
        yes: computeTexts.remove,
      }))
    )
      return;
    await runAction(server.name, computeTexts.removed(label), () =>
      api.write('DELETE', `/vps/${server.id}/snapshots/${encodeURIComponent(label)}`),
    );
  }
</script>

{#if hasFiles}
  <Section title={texts.files}>
    <p class="dim">{server.engine === 'qemu' ? texts.needsAgent : texts.filesHelp}</p>
    <div class="filters">
      <ActionButton onclick={() => (open = { form: 'download', point: null })}>
        {computeTexts.downloadFile}
      </ActionButton>
      <ActionButton {refused} onclick={() => (open = { form: 'upload' })}>{texts.uploadFile}</ActionButton>
    </div>
  </Section>
{/if}

<Section title={texts.snapshots}>
  {#snippet actions()}{#if mayAct('vps.edit')}<ActionButton
        kind="small"
        {refused}
        onclick={() => (open = { form: 'snapshot' })}
      >
        {texts.take}
      </ActionButton>{/if}{/snippet}
  <Loading resource={points} />
  {#if snapshots.length > 0}
    <table class="rows" aria-label={texts.snapshots}>
      <thead>
        <tr>
          <th>{texts.label}</th><th>{computeTexts.taken}</th><th>{computeTexts.host}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each snapshots as point (keyOf(point))}
          {@const label = point.keeper ?? point.id}
          <tr>
            <th scope="row" class="wide"><strong>{label}</strong></th>
            <td><Timestamp at={point.taken_at} /></td>
            <td>{point.host.name} <span class="dim">{point.pool}</span></td>
            <td class="act wide">
              <div class="buttons">
                {#if hasFiles && server.engine === 'lxc'}<ActionButton
                    kind="small"
                    label="{computeTexts.downloadFile}: {label}"
                    onclick={() => (open = { form: 'download', point })}
                  >
                    {computeTexts.downloadFile}
                  </ActionButton>{/if}
                {#if mayAct('vps.edit')}
                  <ActionButton
                    kind="small"
                    label={texts.rollBackTo(label)}
                    {refused}
                    onclick={() => rollBack(point, label)}
                  >
                    {texts.rollBack}
                  </ActionButton>
                  <ActionButton
                    kind="small"
                    label={computeTexts.named(computeTexts.remove, label)}
                    onclick={() => remove(point, label)}
                  >
                    {computeTexts.remove}
                  </ActionButton>
                {/if}
              </div>
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {:else if points.value !== null}
    <EmptyState text={texts.noSnapshots} help={texts.noSnapshotsHelp} />
  {/if}
</Section>

{#if open?.form === 'download'}<DownloadForm {server} point={open.point} {onclose} />
{:else if open?.form === 'upload'}<UploadForm {server} {onclose} />
{:else if open?.form === 'snapshot'}<SnapshotForm {server} {onclose} />{/if}

<style>
  p {
    max-width: 80ch;
  }

  .buttons {
    display: inline-flex;
    flex-wrap: wrap;
    gap: 4px;
  }
</style>
