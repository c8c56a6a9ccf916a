<!-- Opens a pool of another cluster on a host, and leads to the servers in it. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { refresh } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import { completion } from '../../compute/completion';
  import type { HostStorage, PoolAdoption } from '../../compute/dto';
  import { given, refuse } from '../../compute/fields';
  import { causeOf } from '../../compute/reason';
  import Remark from '../../compute/Remark.svelte';

  const { title, host, onclose }: { title: string; host: HostStorage['host']; onclose: () => void } =
    $props();

  const texts = words.adoption;
  const sending = new Sending();
  const waiting = new AbortController();
  $effect(() => () => waiting.abort());
  const draft = $state({ path: '', name: '' });

  async function adopt(): Promise<string> {
    const body = {
      host: host.id,
      path: given(draft.path) ?? refuse('path', texts.pathMissing),
      name: given(draft.name),
    };
    const { task, pool } = await api.write<PoolAdoption>('POST', '/storage/adoptions', body);
    await completion(task, waiting.signal);
    return pool;
  }

  async function send(): Promise<void> {
    const pool = await sending.run(adopt);
    if (pool === null) {
      const cause = causeOf(sending.problem);
      if (cause?.code === 'pool_keeps_name') sending.refuse('name', texts.keepsName(cause.name ?? ''));
      return;
    }
    route.go(`/storage${api.query({ host: host.id, pool })}`);
    onclose();
    await refresh();
  }
</script>

<DialogForm
  {title}
  submit={sending.busy ? texts.opening : texts.adopt}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>{texts.about}</p>
  <Remark>{texts.mustBeGone}</Remark>
  <Field
    name="path"
    autocapitalize="off"
    label={texts.path}
    hint={texts.pathHint}
    {sending}
    bind:value={draft.path}
  />
  <Field
    name="name"
    autocapitalize="off"
    placeholder="adopted"
    label={words.compute.name}
    hint={texts.nameHint}
    {sending}
    bind:value={draft.name}
  />
</DialogForm>
