<!-- The limits and the address filter in the form for a new server. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Sending } from '../../../state/sending.svelte';
  import { isProvider } from '../../../state/session.svelte';
  import { linesOf } from '../../../components/LinesField.svelte';
  import type { Server } from '../../compute/dto';
  import { ownNetworks } from '../../compute/own-networks';
  import { bytes, refuse } from '../../compute/fields';
  import type { Mode } from './filter';
  import FilterFields from './FilterFields.svelte';
  import LimitFields from './LimitFields.svelte';
  import { changedLimits, typedLimits } from './limits';

  /** `onrefused` is called when one of these fields is wrong, so that the form can show it. */
  const {
    engine,
    memory,
    sending,
    onrefused,
  }: { engine: Server['engine']; memory: string; sending: Sending; onrefused: () => void } = $props();

  const networks = ownNetworks();
  $effect(() => networks.follow());
  let typed = $state(typedLimits(null));
  let mode = $state<Mode>('on');
  let allowed = $state('');

  $effect.pre(() => {
    if ([...Object.keys(typed), 'allowed_addresses'].some((field) => sending.isWrong(field))) onrefused();
  });

  /** Returns only what differs from the defaults. Call it within `Sending.run`. */
  export function request(): object {
    const limits = changedLimits(
      typed,
      { engine, memoryBytes: bytes('memory', memory), original: null, mayLoosen: isProvider() },
      refuse,
    );
    return {
      ...limits,
      address_filter: mode === 'on' ? undefined : mode,
      allowed_addresses: linesOf(allowed),
    };
  }
</script>

<div>
  <LimitFields {engine} {sending} bind:typed />
  {#if !isProvider()}<p>{words.limits.onlyProvider}</p>{/if}
  <FilterFields hasAddresses={networks.ownsAny()} {sending} bind:mode bind:allowed />
</div>

<style>
  div {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 16px;
    margin-top: 8px;
  }
</style>
