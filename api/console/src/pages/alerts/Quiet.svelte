<!-- The buttons that silence and dismiss alerts. -->
<script lang="ts">
  import type { Alert } from '../../lib/dto';
  import Dismiss from './Dismiss.svelte';
  import Silence from './Silence.svelte';

  const { alerts, headline }: { alerts: readonly Alert[]; headline: string } = $props();
</script>

<Dismiss {alerts} {headline} />
<Silence {alerts} {headline} />
