<!-- The fields for the limits of a server. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Sending } from '../../state/sending.svelte';
  import Field from '../../components/Field.svelte';
  import type { Server } from '../compute/dto';
  import { limitsOf, type TypedLimits } from './limits';

  let {
    typed = $bindable(),
    engine,
    sending,
  }: { typed: TypedLimits; engine: Server['engine']; sending: Sending } = $props();

  const say = words.limits;
</script>

{#each limitsOf(engine) as limit (limit)}
  {@const unit = limit === 'io_mbps' || limit === 'bandwidth_mbps' ? say.units[limit] : null}
  <Field
    name={limit}
    inputmode={limit.endsWith('_bytes') ? 'text' : 'numeric'}
    label={unit === null ? say.names[limit] : `${say.names[limit]} in ${unit}`}
    hint={engine === 'qemu' && limit === 'disk_bytes' ? say.diskOfMachine : say.hints[limit]}
    {sending}
    bind:value={typed[limit]}
  />
{/each}
