<!-- The SIP method or protocol of an attack. The colour only helps to find it. -->
<script lang="ts">
  const { type }: { type: string } = $props();
</script>

<span class="type" data-type={type}>{type}</span>

<style>
  .type {
    font: 600 11px/16px var(--mono);
    letter-spacing: 0.02em;
    color: var(--dim);
  }

  .type[data-type='REGISTER'] {
    color: var(--bad);
  }

  .type[data-type='OPTIONS'] {
    color: var(--warn-text);
  }

  .type[data-type='INVITE'] {
    color: var(--accent);
  }
</style>
