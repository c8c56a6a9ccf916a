<!-- Names with their values; those without a value are left out. -->
<script lang="ts">
  import { safeText } from '../lib/text';

  const { facts }: { facts: [name: string, value: string | null | undefined][] } = $props();
</script>

<dl>
  {#each facts as [name, value] (name)}
    {#if value}<div>
        <dt class="dim small">{name}</dt>
        <dd><bdi>{safeText(value)}</bdi></dd>
      </div>{/if}
  {/each}
</dl>

<style>
  dl {
    display: flex;
    flex-wrap: wrap;
    gap: 12px 40px;
    padding-top: 16px;
    overflow-wrap: anywhere;
  }
</style>
