<!-- What becomes of the servers of some hosts that do not answer. -->
<script lang="ts">
  import { affectedBy, tally } from './affected';
  import { openAlerts } from './open';

  /** `hosts`: their ids. */
  const { hosts }: { hosts: readonly string[] } = $props();

  const open = openAlerts(() => ({ kind: 'host-inactive' }));
  $effect(() => open.follow());

  const own = $derived(
    (open.value ?? []).filter(({ kind, subject }) => kind === 'host-inactive' && hosts.includes(subject.id)),
  );
  const summary = $derived(tally(affectedBy(own)));
</script>

{#if summary !== ''}<strong>{summary}</strong>{/if}
