<!-- A larger size for a pool in a loop file. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import { Awaited } from '../../compute/completion';
  import type { HostStorage, Pool, Started } from '../../compute/dto';
  import { size } from '../../compute/units';
  import { bytes, refuse } from '../../compute/fields';
  import { announceDone } from '../../compute/writes';

  const { pool, host, onclose }: { pool: Pool; host: HostStorage['host']; onclose: () => void } = $props();

  const texts = words.storage;
  const sending = new Sending();
  const task = new Awaited();
  $effect(() => () => task.leave());
  let typed = $state('');

  function request() {
    const wanted = bytes('to', typed);
    const total = pool.total_bytes;
    if (total !== null && wanted <= total) refuse('to', texts.notLarger(typed, size(total)));
    return { host: host.id, loop_bytes: wanted };
  }

  async function send(): Promise<void> {
    const grow = async () =>
      task.finish(
        pool.name,
        'grow_pool',
        await api.write<Started>('PATCH', `/storage/pools/${pool.name}`, request()),
      );
    if ((await sending.run(grow)) === null) return;
    announceDone(pool.name, texts.grown(pool.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.poolOn(words.compute.named(texts.grow, pool.name), host.name)}
  submit={texts.grow}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>{pool.total_bytes === null ? '' : texts.holds(size(pool.total_bytes))} {texts.growHelp}</p>
  <Field name="to" label={texts.newSize} hint={texts.newSizeHint} {sending} bind:value={typed} />
</DialogForm>
