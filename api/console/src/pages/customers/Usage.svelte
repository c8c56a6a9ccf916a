<!-- What a customer uses, beside its quotas. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Quotas } from '../compute/dto';
  import Meter from '../compute/Meter.svelte';
  import { AMOUNTS, shownAmount } from './quotas';

  const { quotas }: { quotas: Quotas } = $props();

  const texts = words.customers;
</script>

<dl>
  {#each AMOUNTS as amount (amount)}
    {@const used = quotas.used[amount]}
    {@const max = quotas.quota?.[amount]}
    <div>
      <dt class="dim small">{texts.amounts[amount]}</dt>
      <dd class="tabular">
        {#if max === undefined}{shownAmount(amount, used)}
        {:else}
          <div class:warn={used >= max}>
            {words.compute.of(shownAmount(amount, used), shownAmount(amount, max))}
          </div>
          <Meter {used} {max} isTight={used >= max} label={texts.amounts[amount]} />
        {/if}
      </dd>
    </div>
  {/each}
</dl>

<style>
  dl {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(140px, 1fr));
    gap: 8px 12px;
  }

  .warn {
    color: var(--warn-text);
    font-weight: 600;
  }
</style>
