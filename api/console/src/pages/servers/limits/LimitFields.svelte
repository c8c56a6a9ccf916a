<!-- The fields for the limits of a server. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Sending } from '../../../state/sending.svelte';
  import Field from '../../../components/Field.svelte';
  import type { Server } from '../../compute/dto';
  import { limitsOf, type TypedLimits } from './limits';

  let {
    typed = $bindable(),
    engine,
    sending,
  }: { typed: TypedLimits; engine: Server['engine']; sending: Sending } = $props();

  const texts = words.limits;
</script>

{#each limitsOf(engine) as limit (limit)}
  {@const unit = limit === 'io_mbps' || limit === 'bandwidth_mbps' ? texts.units[limit] : null}
  <Field
    name={limit}
    inputmode={limit.endsWith('_bytes') ? 'text' : 'numeric'}
    label={unit === null ? texts.names[limit] : `${texts.names[limit]} in ${unit}`}
    hint={engine === 'qemu' && limit === 'disk_bytes' ? texts.diskOfMachine : texts.hints[limit]}
    {sending}
    bind:value={typed[limit]}
  />
{/each}
