<!-- A bar for how much of something is used. -->
<script lang="ts">
  const { used, max, isTight, label }: { used: number; max: number; isTight: boolean; label: string } =
    $props();
</script>

<!-- A bar ignores a maximum of 0. -->
<progress class:tight={isTight} max={max || 1} value={max === 0 ? 1 : used} aria-label={label}></progress>

<style>
  progress {
    width: 96px;
    margin-inline-end: 8px;
  }

  .tight {
    accent-color: var(--warn);
  }
</style>
