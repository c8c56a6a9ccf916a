<!-- What a new customer needs: the link for a password, and the SIP accounts. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import { may } from '../../../state/session.svelte';
  import ShownOnce from '../../../components/ShownOnce.svelte';
  import type { CustomerAdded, ServerWithUsage } from '../../compute/dto';
  import { translateReason } from '../../compute/reason';
  import Reason from '../../compute/Reason.svelte';
  import Remark from '../../compute/Remark.svelte';
  import Fate from '../../failover/safety/Fate.svelte';

  const { added, onclose }: { added: CustomerAdded; onclose: () => void } = $props();

  const texts = words.customers;
  const { name, admin, server: created, jobs, notes } = $derived(added);
  // The server is polled, since the host chooses its address and its first replication ends while
  // this is open.
  const polledServer = new Polled<ServerWithUsage>(() => (created?.vps ? `/vps/${created.vps}` : null), {
    idleMs: 2000,
  });
  $effect(() => polledServer.follow());

  const lines = $derived([
    ...(admin?.link ? [texts.linkFor(safeText(admin.email)), location.origin + admin.link, ''] : []),
    ...(polledServer.value === null
      ? []
      : [words.servers.sipServer(polledServer.value.address ?? polledServer.value.name)]),
    ...(created?.accounts ?? []).map(({ number, password }) => words.servers.account(number, password)),
    ...(created?.echo_number ? [words.servers.echoNumber(created.echo_number)] : []),
  ]);

  function noteOf(note: string, index: number) {
    const cause = added.note_causes[index];
    return translateReason(cause && texts.notes[cause.code], cause?.error, note);
  }

  function close(): void {
    if (may('vps.read')) route.go(`/customers/${name}`);
    onclose();
  }
</script>

<ShownOnce title={texts.handOver(name)} secret={lines.join('\n').trim()} onclose={close}>
  {#if admin !== null}<p>{admin.mailed ? texts.linkMailed : texts.linkNotMailed}</p>{/if}
  {#if jobs.length > 0}<p>{texts.copiedBy(jobs.join(', '))}</p>{/if}
  {#if polledServer.value !== null}<Fate server={polledServer.value} withCause />{/if}
  {#each notes as note, index (note)}<Remark><Reason {...noteOf(note, index)} /></Remark>{/each}
</ShownOnce>
