<!-- The choice between only watching at first and blocking at once. -->
<script lang="ts">
  import { words } from '../../../words';
  import RadioGroup from '../../../components/RadioGroup.svelte';
  import type { Settings } from '../../protection/firewall/settings';

  const { mode, onchange }: { mode: Settings['mode']; onchange: (mode: Settings['mode']) => void } = $props();
</script>

<div role="group" aria-label={words.setup.questions.mode}>
  <RadioGroup
    options={[
      { value: 'watch', ...words.setup.modes.watch },
      { value: 'block', ...words.setup.modes.block },
    ]}
    value={mode}
    {onchange}
  />
</div>
<p class="dim">{words.setup.modes.later}</p>

<style>
  div {
    margin-block: 8px;
  }
</style>
