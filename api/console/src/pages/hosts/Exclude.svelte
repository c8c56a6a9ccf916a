<!-- The button that makes a host stop blocking, or block again. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Host } from '../../lib/dto';
  import { hosts } from '../../state/cluster.svelte';
  import { setMode } from './actions';

  const { host, class: look }: { host: Host; class: string } = $props();

  const say = words.hosts;
</script>

<button
  type="button"
  class={look}
  aria-label={(host.excluded ? say.includeNamed : say.excludeNamed)(host.name)}
  aria-disabled={hosts.writesRefused !== null}
  title={hosts.writesRefused ?? (host.excluded ? null : say.excludeTitle)}
  onclick={() => setMode(host, host.excluded ? 'block' : 'watch')}
>
  {host.excluded ? say.include : say.exclude}
</button>
