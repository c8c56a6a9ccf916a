<script lang="ts">
  import ListPage from './ListPage.svelte';
</script>

<ListPage list="allow" />
