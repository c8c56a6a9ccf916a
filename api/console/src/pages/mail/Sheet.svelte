<!-- Plain text in a frame, under its title. -->
<script lang="ts">
  import { inFull } from './mail';

  const { title, about = '', text }: { title: string; about?: string; text: string } = $props();

  /** Columns are aligned with spaces, so such a text scrolls and does not wrap. */
  const hasColumns = $derived(/\S {2,}\S/.test(text));
</script>

<figure>
  <figcaption><strong>{inFull(title)}</strong> <span class="dim">{about}</span></figcaption>
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
  <pre class="mono" class:columns={hasColumns} tabindex={hasColumns ? 0 : undefined} lang="en">{inFull(
      text.trimEnd(),
    )}</pre>
</figure>

<style>
  figure {
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--panel);
    overflow-wrap: anywhere;
  }

  figcaption,
  pre {
    margin: 0;
    padding: 10px 14px;
  }

  strong {
    margin-inline-end: 8px;
  }

  pre {
    border-top: 1px solid var(--line);
    white-space: pre-wrap;
  }

  span {
    display: inline-block;
  }

  .columns {
    overflow-x: auto;
    white-space: pre;
  }
</style>
