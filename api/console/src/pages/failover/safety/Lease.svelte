<!-- What a lease costs, and how to keep that from happening. -->
<script lang="ts">
  import { words } from '../../../words';
  import Remark from '../../compute/Remark.svelte';
</script>

<Remark tone="plain">{words.safety.lease} {words.safety.leaseHelp}</Remark>
