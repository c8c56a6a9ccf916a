<!-- One line that leads to the first run, while that is still to be done. -->
<script lang="ts">
  import { words } from '../../../words';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import type { Settings } from '../../protection/firewall/settings';
  import { needsSetup, skipSetup } from './needs';

  const settings = new Resource<Settings>(() => '/settings/firewall', {
    changedBy: (event) => event.kind === 'settings',
  });
  $effect(() => settings.follow());

  let skipped = $state(false);
  const shown = $derived(
    !skipped && route.at === null && settings.value !== null && needsSetup(settings.value),
  );

  function skip(): void {
    skipSetup();
    skipped = true;
  }
</script>

{#if shown}
  <p>
    <span>{words.setup.invitation} <a href="/setup">{words.setup.begin}</a></span>
    <button type="button" class="button small plain" onclick={skip}>{words.setup.notNow}</button>
  </p>
{/if}

<style>
  p {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    justify-content: space-between;
    gap: 4px 16px;
    padding: 8px 12px;
    border-inline-start: 3px solid var(--accent);
    background: var(--accent-wash);
  }
</style>
