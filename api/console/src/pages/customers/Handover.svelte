<!-- What a new customer needs: the link for a password, and the SIP accounts. -->
<script lang="ts">
  import { words } from '../../words';
  import { sentence, visible } from '../../lib/text';
  import { Resource } from '../../state/resource.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import ShownOnce from '../../components/ShownOnce.svelte';
  import type { PartitionAdded, Vps } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';

  const { added, onclose }: { added: PartitionAdded; onclose: () => void } = $props();

  const say = words.partitions;
  const { name, admin, server: created, jobs, notes } = $derived(added);
  // The host has chosen the address.
  const server = new Resource<Vps>(() => `/vps/${created?.vps}`);
  $effect(() => (created?.vps ? server.follow() : undefined));

  const lines = $derived([
    ...(admin?.link ? [say.linkFor(visible(admin.email)), location.origin + admin.link, ''] : []),
    ...(server.value === null ? [] : [words.vps.sipServer(server.value.address ?? server.value.name)]),
    ...(created?.accounts ?? []).map(({ number, password }) => words.vps.account(number, password)),
    ...(created?.echo_number ? [words.vps.echoNumber(created.echo_number)] : []),
  ]);

  function close(): void {
    if (may('vps.read')) route.go(`/partitions/${name}`);
    onclose();
  }
</script>

<ShownOnce title={say.handOver(name)} secret={lines.join('\n').trim()} onclose={close}>
  {#if admin !== null}<p>{admin.mailed ? say.linkMailed : say.linkNotMailed}</p>{/if}
  {#if jobs.length > 0}<p>{say.copiedBy(jobs.join(', '))}</p>{/if}
  {#each notes as note (note)}<Remark><span lang="en">{sentence(note.charAt(0).toUpperCase() + note.slice(1))}</span></Remark>{/each}
</ShownOnce>
