<!-- Empties a host for maintenance, or gives it its servers back. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAllBy } from '../../lib/all';
  import * as api from '../../lib/api';
  import { hosts } from '../../state/cluster.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { Server } from '../compute/dto';
  import { deadlineOf, DEFAULT_DEADLINE } from '../compute/spans';
  import { announceDone } from '../compute/writes';
  import Warnings from './Warnings.svelte';

  const {
    host,
    verb,
    onclose,
  }: { host: Server['host']; verb: 'drain' | 'drainAgain' | 'undrain'; onclose: () => void } = $props();

  const texts = words.failover;
  const computeTexts = words.compute;
  const sending = new Sending();
  const allServers = new Polled<Server[]>(() => '/vps', {
    fetch: (path, signal) =>
      getAllBy<Server>(({ id }) => id, path, signal, { host: verb === 'undrain' ? null : host.id }),
  });
  $effect(() => allServers.follow());
  let deadline = $state(DEFAULT_DEADLINE);
  const moving = $derived(
    (allServers.value ?? []).filter(
      (server) => (verb === 'undrain' ? server.former_host : server.host)?.id === host.id,
    ),
  );
  /** The user must not confirm before the warnings are shown. */
  const isLoading = $derived(allServers.value === null && allServers.problem === null);

  async function send(): Promise<void> {
    const isBack = verb === 'undrain';
    if (
      (await sending.run(() =>
        api.write('POST', `/hosts/${host.id}/${isBack ? 'undrain' : 'drain'}`, {
          deadline_seconds: deadlineOf(deadline),
        }),
      )) === null
    )
      return;
    announceDone(host.id, (isBack ? texts.undrains : texts.drains)(host.name));
    onclose();
    await hosts.load();
  }
</script>

<DialogForm
  title={computeTexts.named(texts[verb === 'undrain' ? verb : 'drain'], host.name)}
  submit={texts[verb]}
  busy={sending.busy || isLoading}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>{texts[`${verb}Help`]}</p>
  <Loading resource={allServers} />
  <Warnings servers={moving} />
  <Field
    name="deadline_seconds"
    autocapitalize="off"
    label={computeTexts.deadline}
    hint={computeTexts.deadlineHint}
    {sending}
    bind:value={deadline}
  />
</DialogForm>
