<!-- The logo takes the colour of the text around it. -->
<script lang="ts">
  const { size = 24 }: { size?: number } = $props();
</script>

<span class="mark" style:--size="{size}px" aria-hidden="true"></span>

<style>
  .mark {
    flex: none;
    display: inline-block;
    width: var(--size);
    height: var(--size);
    background: currentColor;
    mask: url('../assets/mark.svg') center / contain no-repeat;
  }

  @media (forced-colors: active) {
    .mark {
      background: CanvasText;
    }
  }
</style>
