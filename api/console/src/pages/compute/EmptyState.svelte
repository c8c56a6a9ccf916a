<!-- A placeholder for an empty list, which says what the list is for. -->
<script lang="ts">
  const { text, help = '' }: { text: string; help?: string } = $props();
</script>

<p>{text} <span class="dim">{help}</span></p>

<style>
  p {
    max-width: 80ch;
    padding-block: 4px 12px;
  }
</style>
