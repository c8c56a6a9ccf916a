<!-- A new forward of a port or a range. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { Server } from '../../compute/dto';
  import { given, refuse, whole } from '../../compute/fields';
  import Remark from '../../compute/Remark.svelte';
  import { announceDone } from '../../compute/writes';
  import { MAX_PORT, nameOf, readPorts } from './ports';

  const { server, onclose }: { server: Server; onclose: () => void } = $props();

  const texts = words.routing;
  const sending = new Sending();
  const draft = $state({
    protocol: 'udp',
    ports: '',
    toPort: '',
    at: untrack(() => server.forwards[0]?.at ?? ''),
  });
  /** A range keeps its ports. */
  const isRange = $derived(/[-–]/.test(draft.ports));

  function request() {
    return {
      protocol: draft.protocol,
      ports: readPorts(draft.ports) ?? refuse('ports', texts.notPorts),
      to_port:
        isRange || given(draft.toPort) === undefined
          ? undefined
          : whole('to_port', draft.toPort, 1, MAX_PORT),
      at: given(draft.at),
    };
  }

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('POST', `/vps/${server.id}/forwards`, request()))) === null)
      return;
    announceDone(server.name, words.compute.added(nameOf(draft)));
    onclose();
  }
</script>

<DialogForm
  title={texts.addTo(server.name)}
  submit={words.compute.add}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Select label={texts.protocol} bind:value={draft.protocol}>
    <option value="udp">UDP</option><option value="tcp">TCP</option>
  </Select>
  <Field name="ports" label={texts.ports} hint={texts.portsHint} {sending} bind:value={draft.ports} />
  {#if !isRange}
    <Field
      name="to_port"
      inputmode="numeric"
      label={texts.toPort}
      hint={texts.toPortHint}
      {sending}
      bind:value={draft.toPort}
    />
  {/if}
  <Field
    name="at"
    autocapitalize="off"
    label={texts.at}
    hint={server.forwards.length > 0 ? texts.atShared : texts.atHint}
    readonly={server.forwards.length > 0}
    {sending}
    bind:value={draft.at}
  />
  <Remark>{texts.restarts}</Remark>
</DialogForm>
