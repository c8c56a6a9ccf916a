<!-- A search field whose text is the parameter `q` of the address bar. -->
<script lang="ts">
  import { words } from '../words';
  import { route } from '../state/route.svelte';

  const {
    hint,
    name = 'q',
    label = words.blocks.search,
  }: { hint: string; name?: string; label?: string } = $props();

  /** Waits until the user stops typing, to send one request. */
  const TYPING_MS = 200;
  /** The API refuses longer text. */
  const LONGEST = 200;
  let typing: ReturnType<typeof setTimeout> | undefined;

  function type({ currentTarget }: Event & { currentTarget: HTMLInputElement }): void {
    clearTimeout(typing);
    typing = setTimeout(() => route.filter({ [name]: currentTarget.value }), TYPING_MS);
  }
</script>

<label>
  <span class="unseen">{label}</span>
  <input
    class="field"
    type="search"
    data-search
    placeholder={hint}
    maxlength={LONGEST}
    value={route.params.get(name) ?? ''}
    oninput={type}
  />
</label>

<style>
  label {
    flex: 1 1 200px;
    max-width: 420px;
  }

  @media (max-width: 560px) {
    label {
      flex-basis: 100%;
      max-width: none;
    }
  }
</style>
