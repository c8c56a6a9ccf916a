<!-- A new rule about inbound ports, or the change of one. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { PortRule, Server } from '../../compute/dto';
  import { refuse } from '../../compute/fields';
  import { announceDone } from '../../compute/writes';
  import { changeOf, itemsOf, sourcesOf, draftOf, type Draft } from './inbound';

  interface Props {
    server: Server;
    /** The rule to change, or the ports of a new one. */
    begin: PortRule | string;
    onclose: () => void;
  }

  const { server, begin, onclose }: Props = $props();

  const texts = words.routing.inbound;
  const sending = new Sending();
  const first = untrack(() => begin);
  const replaces = typeof first !== 'string';
  const draft = $state<Draft>(
    typeof first === 'string' ? { ports: first, who: 'named', networks: '', phones: false } : draftOf(first),
  );

  function request(): object {
    if (itemsOf(draft.ports).length === 0) refuse('open', texts.noPorts);
    if (draft.who === 'named' && sourcesOf(draft).length === 0) refuse('from', texts.noSource);
    return changeOf(draft, replaces);
  }

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('PATCH', `/vps/${server.id}/ports`, request()))) === null) return;
    announceDone(server.name, texts.changed(server.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.ruleOf(server.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field
    name="open"
    autocapitalize="off"
    label={words.routing.ports}
    hint={texts.portsHint}
    readonly={replaces}
    {sending}
    bind:value={draft.ports}
  />
  <Select label={texts.openTo} bind:value={draft.who}>
    <option value="named">{texts.named}</option>
    <option value="everybody">{texts.everybody}</option>
    <option value="closed">{texts.closed}</option>
  </Select>
  {#if draft.who === 'named'}
    <Field
      name="from"
      autocapitalize="off"
      label={texts.networks}
      hint={texts.networksHint}
      {sending}
      bind:value={draft.networks}
    />
    <Checkbox label={texts.alsoPhones} bind:checked={draft.phones} />
  {/if}
</DialogForm>
