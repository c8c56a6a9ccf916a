<!-- Sets the quotas of a customer, and the limits of its servers. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Quotas } from '../compute/dto';
  import { refuse } from '../compute/fields';
  import { announceDone } from '../compute/writes';
  import { LIMITS, changedLimits, typedLimits, type Limit } from './limits';
  import { AMOUNTS, changedQuotas, isSet, isSize, shownAmount, typedQuotas, type Amount } from './quotas';

  const { quotas, onclose }: { quotas: Quotas; onclose: () => void } = $props();

  const texts = words.customers;
  const sending = new Sending();
  const original = untrack(() => quotas);
  const typed = $state(typedQuotas(original));
  const limits = $state(typedLimits(original.limits));
  const units: Partial<Record<Limit, string>> = words.limits.units;

  /** The API reports a default only while it applies. */
  const placeholder = (amount: Amount) =>
    original.quota === null || isSet(original, amount)
      ? texts.default
      : `${texts.default}: ${shownAmount(amount, original.quota[amount])}`;

  async function send(): Promise<void> {
    if (
      (await sending.run(() =>
        api.write('PATCH', `/partitions/${original.name}`, {
          ...changedQuotas(typed, original, refuse),
          ...changedLimits(limits, original.limits, refuse),
        }),
      )) === null
    )
      return;
    announceDone(original.name, words.compute.saved(original.name));
    onclose();
  }
</script>

<DialogForm
  title={texts.quotasOf(original.name)}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>{texts.quotasHelp}</p>
  <div class="fields">
    {#each AMOUNTS as amount (amount)}
      <Field
        name={amount}
        inputmode={isSize(amount) ? 'text' : 'decimal'}
        label={texts.amounts[amount]}
        placeholder={placeholder(amount)}
        hint={texts.uses(shownAmount(amount, original.used[amount]))}
        {sending}
        bind:value={typed[amount]}
      />
    {/each}
  </div>
  <p class="dim small">{texts.nominal} {texts.nominalHelp}</p>
  <p>{texts.limitsHelp}</p>
  <div class="fields">
    {#each LIMITS as limit (limit)}
      <Field
        name={limit}
        label={[words.limits.names[limit], units[limit]].filter(Boolean).join(', ')}
        {sending}
        bind:value={limits[limit]}
      />
    {/each}
  </div>
</DialogForm>

<style>
  .fields {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(170px, 1fr));
    gap: 12px;
  }
</style>
