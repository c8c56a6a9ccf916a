<!-- What becomes of the servers of some hosts that do not answer. -->
<script lang="ts">
  import { affectedBy, tally } from './affected';
  import { openAlerts } from './open';

  /** `hosts` holds the ids of the hosts. */
  const { hosts }: { hosts: readonly string[] } = $props();

  const open = openAlerts(() => ({ kind: 'host-inactive' }));
  $effect(() => open.follow());

  const hostAlerts = $derived(
    (open.value ?? []).filter(({ kind, subject }) => kind === 'host-inactive' && hosts.includes(subject.id)),
  );
  const summary = $derived(tally(affectedBy(hostAlerts)));
</script>

{#if summary !== ''}<strong>{summary}</strong>{/if}
