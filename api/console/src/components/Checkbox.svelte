<script lang="ts">
  let { label, checked = $bindable() }: { label: string; checked: boolean } = $props();
</script>

<label class="check"><input type="checkbox" bind:checked />{label}</label>

<style>
  label.check {
    display: flex;
    align-items: center;
    gap: 8px;
    min-height: 26px;
    margin: 0;
    font-weight: 400;
    overflow-wrap: anywhere;
  }

  input {
    flex: none;
    width: 16px;
    height: 16px;
    margin: 0;
  }
</style>
