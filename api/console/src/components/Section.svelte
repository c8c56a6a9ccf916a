<!-- A part of a page: its heading, its buttons, its content. -->
<script lang="ts">
  import type { Snippet } from 'svelte';

  const {
    title,
    about = '',
    actions,
    children,
  }: { title: string; about?: string; actions?: Snippet; children: Snippet } = $props();

  const id = $props.id();
</script>

<section aria-labelledby={id}>
  <div class="head">
    <h2 {id}>{title}</h2>
    <span class="dim tabular">{about}</span>
    <div class="actions">{@render actions?.()}</div>
  </div>
  {@render children()}
</section>

<style>
  section {
    margin-top: 24px;
  }

  .head,
  .actions {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px;
  }

  .head {
    margin-bottom: 6px;
  }

  .actions {
    margin-inline-start: auto;
  }
</style>
