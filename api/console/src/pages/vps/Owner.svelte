<!-- A server's customer, as a link to that customer's page. -->
<script lang="ts">
  import { visible } from '../../lib/text';
  import type { Vps } from '../compute/dto';

  const { vps }: { vps: Vps } = $props();

  const name = $derived(visible(vps.partition_display_name ?? vps.partition));
</script>

<a href="/customers/{vps.partition}" title={name}><bdi>{name}</bdi></a>
