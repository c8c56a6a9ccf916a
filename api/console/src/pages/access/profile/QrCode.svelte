<!-- A QR code. It is black on white in both themes: not every scanner reads the inverse. -->
<script lang="ts">
  import { generate } from 'lean-qr/nano';

  const { text, label }: { text: string; label: string } = $props();

  /** The quiet zone that the standard asks for. */
  const MARGIN = 4;

  const code = $derived(generate(text));
  const side = $derived(code.size + 2 * MARGIN);
  const squares = $derived.by(() => {
    const places = [...Array(code.size).keys()];
    return places
      .flatMap((y) => places.filter((x) => code.get(x, y)).map((x) => `M${x + MARGIN} ${y + MARGIN}h1v1h-1z`))
      .join('');
  });
</script>

<svg viewBox="0 0 {side} {side}" width={side * 4} role="img" aria-label={label} shape-rendering="crispEdges">
  <rect width={side} height={side} fill="#fff" />
  <path d={squares} fill="#000" />
</svg>

<style>
  svg {
    justify-self: center;
    max-width: 100%;
    border-radius: var(--round);
  }
</style>
