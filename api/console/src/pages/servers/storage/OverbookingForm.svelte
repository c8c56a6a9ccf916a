<!-- How far the memory of a host may be overbooked. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import { whole } from '../../compute/fields';
  import { announceDone } from '../../compute/writes';

  const { percent, onclose }: { percent: number; onclose: () => void } = $props();

  const texts = words.storage;
  const sending = new Sending();
  let typed = $state(untrack(() => String(percent)));

  async function send(): Promise<void> {
    if (
      (await sending.run(() =>
        api.write('PUT', '/capacity', { memory_percent: whole('memory_percent', typed, 10, 100_000) }),
      )) === null
    )
      return;
    announceDone(texts.changeOverbooking, texts.overbookingSaved);
    onclose();
  }
</script>

<DialogForm
  title={texts.changeOverbooking}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field
    name="memory_percent"
    inputmode="numeric"
    label={texts.percent}
    hint={texts.percentHint}
    {sending}
    bind:value={typed}
  />
  <p>{texts.overbookingHelp}</p>
</DialogForm>
