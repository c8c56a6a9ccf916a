<!-- The memory of each host, and how much of it is booked by its servers. -->
<script lang="ts">
  import { words } from '../../../words';
  import { formatNumber } from '../../../lib/format';
  import { Polled } from '../../../state/polled.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import type { Capacity } from '../../compute/dto';
  import Meter from '../../compute/Meter.svelte';
  import { mayAct } from '../../compute/writes';
  import { size } from '../../compute/units';
  import OverbookingForm from './OverbookingForm.svelte';

  const texts = words.storage;
  const computeTexts = words.compute;
  const capacity = new Polled<Capacity>(() => '/capacity');
  $effect(() => capacity.follow());
  let editing = $state(false);
</script>

{#snippet unknown()}<span class="dim">{computeTexts.states.unknown}</span>{/snippet}

<Section
  title={texts.memory}
  about={capacity.value === null ? '' : texts.bookable(formatNumber(capacity.value.memory_percent))}
>
  {#snippet actions()}
    {#if mayAct('storage.edit') && capacity.value !== null}<ActionButton
        kind="small"
        onclick={() => (editing = true)}
      >
        {texts.changeOverbooking}
      </ActionButton>{/if}
  {/snippet}
  <Loading resource={capacity} />
  {#if capacity.value !== null}
    <table class="rows tabular" aria-label={texts.memory}>
      <thead>
        <tr>
          <th>{computeTexts.host}</th><th>{computeTexts.memory}</th><th>{texts.booked}</th><th>
            {texts.left}
          </th>
        </tr>
      </thead>
      <tbody>
        {#each capacity.value.hosts as { host, memory_bytes: physical, booked_memory_bytes: booked, bookable_memory_bytes: bookable } (host.id)}
          <tr>
            <th scope="row" class="first"><strong>{host.name}</strong></th>
            <td>
              {#if physical === null}{@render unknown()}{:else}{size(physical)}{/if}
            </td>
            <td class="wide" data-label={texts.booked}>
              {#if bookable === null}{size(booked)}{:else}<Meter
                  used={booked}
                  max={bookable}
                  isTight={booked >= bookable}
                  label={texts.booked}
                />
                {computeTexts.of(size(booked), size(bookable))}{/if}
            </td>
            <td class="wide" data-label={texts.left}>
              {#if bookable === null}{@render unknown()}{:else if booked > bookable}<span class="warn">
                  {texts.over(size(booked - bookable))}
                </span>{:else}{size(bookable - booked)}{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</Section>

{#if editing && capacity.value !== null}<OverbookingForm
    percent={capacity.value.memory_percent}
    onclose={() => (editing = false)}
  />{/if}

<style>
  .warn {
    color: var(--warn-text);
  }
</style>
