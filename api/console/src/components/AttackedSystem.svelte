<!--
  An attacked telephone system: its name and customer where they are known, always its address.
-->
<script lang="ts">
  import { safeText } from '../lib/text';

  const {
    address,
    name = null,
    customer = null,
  }: { address: string; name?: string | null; customer?: string | null } = $props();
</script>

<a
  href="/attacks?q={encodeURIComponent(`to:${address}`)}"
  title={customer === null ? address : `${safeText(customer)}, ${address}`}
>
  {#if name !== null}<bdi>{safeText(name)}</bdi> <span class="mono dim small">{address}</span>{:else}<span
      class="mono"
    >
      {address}
    </span>{/if}
</a>

<style>
  a {
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }

  a:hover {
    color: var(--accent);
  }
</style>
