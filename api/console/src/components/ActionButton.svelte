<!-- A button that changes something. While the change is impossible, it says why. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { hosts } from '../state/cluster.svelte';

  interface Props {
    /** Use `item` inside a menu. */
    kind?: 'main' | 'small' | 'item';
    /** The name for screen readers, where several buttons have the same text. */
    label?: string;
    /** A reason to refuse the action, in addition to those that the cluster's state gives. */
    refused?: string | null;
    onclick: () => unknown;
    children: Snippet;
  }

  const { kind, label, refused = null, onclick, children }: Props = $props();

  const reason = $derived(hosts.writesRefused ?? refused);
  let busy = false;

  async function act(): Promise<void> {
    if (reason !== null || busy) return;
    busy = true;
    try {
      await onclick();
    } finally {
      busy = false;
    }
  }
</script>

<button
  type="button"
  class={[kind !== 'item' && 'button', kind]}
  aria-label={label}
  aria-disabled={reason !== null}
  title={reason}
  onclick={act}
>
  {@render children()}
</button>
