<!-- The two buttons that make alerts quiet. -->
<script lang="ts">
  import type { Alert } from '../../lib/dto';
  import Dismiss from './Dismiss.svelte';
  import Silence from './Silence.svelte';

  const { alerts, what }: { alerts: readonly Alert[]; what: string } = $props();
</script>

<Dismiss {alerts} {what} />
<Silence {alerts} {what} />
