<!-- A server's customer, as a link to that customer's page. -->
<script lang="ts">
  import { visible } from '../../lib/text';
  import type { Server } from '../compute/dto';

  const { server }: { server: Server } = $props();

  const name = $derived(visible(server.partition_display_name ?? server.partition));
</script>

<a href="/customers/{server.partition}" title={name}><bdi>{name}</bdi></a>
