<!-- The country of an address at the time of the attack. -->
<script lang="ts">
  import { words } from '../words';

  const { code }: { code: string } = $props();

  const regionNames = new Intl.DisplayNames(words.locale, { type: 'region' });
</script>

<abbr class="dim small" title={regionNames.of(code)}>{code}</abbr>

<style>
  abbr {
    text-decoration: none;
  }
</style>
