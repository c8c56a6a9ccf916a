<!-- A scrub of a pool, or the replacement of one of its disks. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { HostStorage, Pool, Started } from '../../compute/dto';
  import { announceTask } from '../../compute/writes';

  const {
    pool,
    host,
    hasDisks,
    onclose,
  }: { pool: Pool; host: HostStorage['host']; hasDisks: boolean; onclose: () => void } = $props();

  const texts = words.storage;
  const sending = new Sending();
  const draft = $state({ work: 'scrub' as 'scrub' | 'replace', old: 'missing', fresh: '' });

  async function send(): Promise<void> {
    const isScrub = draft.work === 'scrub';
    const disks = isScrub ? {} : { old_disk: draft.old.trim(), new_disk: draft.fresh.trim() };
    const started = await sending.run(() =>
      api.write<Started>('POST', `/storage/pools/${pool.name}/${draft.work}`, { host: host.id, ...disks }),
    );
    if (started === null) return;
    announceTask(pool.name, isScrub ? 'scrub_pool' : 'replace_disk', started);
    onclose();
  }
</script>

<DialogForm
  title={texts.poolOn(words.compute.named(texts.disks, pool.name), host.name)}
  submit={texts[draft.work]}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Select label={texts.diskWork} hint={texts.disksHelp} bind:value={draft.work}>
    <option value="scrub">{texts.scrubChoice}</option>
    {#if hasDisks}<option value="replace">{texts.replaceChoice}</option>{/if}
  </Select>
  {#if draft.work === 'replace'}
    <Field
      name="old_disk"
      autocapitalize="off"
      label={texts.oldDisk}
      hint={texts.oldDiskHint}
      {sending}
      bind:value={draft.old}
    />
    <Field
      name="new_disk"
      autocapitalize="off"
      label={texts.newDisk}
      hint={texts.newDiskHint}
      {sending}
      bind:value={draft.fresh}
    />
  {/if}
</DialogForm>
