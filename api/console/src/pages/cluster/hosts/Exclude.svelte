<!-- The button that makes a host stop blocking, or block again. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Host } from '../../../lib/dto';
  import { hosts } from '../../../state/cluster.svelte';
  import { setMode } from './actions';

  const { host, class: className }: { host: Host; class: string } = $props();

  const texts = words.hosts;
</script>

<button
  type="button"
  class={className}
  aria-label={(host.excluded ? texts.includeNamed : texts.excludeNamed)(host.name)}
  aria-disabled={hosts.writesRefused !== null}
  title={hosts.writesRefused ?? (host.excluded ? null : texts.excludeTitle)}
  onclick={() => setMode(host, host.excluded ? 'block' : 'watch')}
>
  {host.excluded ? texts.include : texts.exclude}
</button>
