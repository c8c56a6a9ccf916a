<!-- Changes the limits of a server. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import { isProvider } from '../../../state/session.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import type { Server } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';
  import { refuse } from '../../compute/fields';
  import { announceDone } from '../../compute/writes';
  import LimitFields from './LimitFields.svelte';
  import { changedLimits, typedLimits } from './limits';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const texts = words.limits;
  const sending = new Sending();
  /** The server as the form found it, so that another user's change of another limit stays. */
  const original = untrack(() => server);
  let typed = $state(typedLimits(original));

  const changes = () =>
    changedLimits(
      typed,
      { engine: original.engine, memoryBytes: original.memory_bytes, original, mayLoosen: isProvider() },
      refuse,
    );

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('PATCH', `/vps/${original.id}`, changes()))) === null) return;
    announceDone(original.name, words.compute.saved(original.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.limitsOf(original.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <LimitFields engine={original.engine} {sending} bind:typed />
  {#if !isProvider()}<Remark>{texts.onlyProvider}</Remark>{/if}
</DialogForm>
