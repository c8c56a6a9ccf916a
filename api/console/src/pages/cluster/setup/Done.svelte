<!-- After the first run: where to go, and how to see that it works. -->
<script lang="ts">
  import { words } from '../../../words';
  import { hosts } from '../../../state/cluster.svelte';
  import type { Settings } from '../../protection/firewall/settings';

  const { mode }: { mode: Settings['mode'] } = $props();

  const hostId = $derived(hosts.cluster?.hosts.find((host) => host.this)?.id ?? '');
</script>

<p>{words.setup.done[mode]}</p>
<p class="ways">
  <a class="button main" href="/">{words.setup.done.overview}</a>
  <a class="button" href="/hosts/{hostId}">{words.setup.done.test}</a>
</p>
<p class="dim">{words.setup.done.testAbout}</p>

<style>
  .ways {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
    margin-block: 16px 8px;
  }
</style>
