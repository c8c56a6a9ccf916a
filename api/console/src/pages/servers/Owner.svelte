<!-- A server's customer, as a link to that customer's page. -->
<script lang="ts">
  import { safeText } from '../../lib/text';
  import type { Server } from '../compute/dto';

  const { server }: { server: Server } = $props();

  const name = $derived(safeText(server.partition_display_name ?? server.partition));
</script>

<a href="/customers/{server.partition}" title={name}><bdi>{name}</bdi></a>
