<!-- Names a telephone system, or renames it. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import DialogForm from '../../../components/DialogForm.svelte';
  import type { Names, Naming } from './names';

  interface Props {
    names: Names;
    /** Null for a new name. */
    before: Naming | null;
    /** The id of the `datalist` of known customers. */
    customers: string;
    onclose: () => void;
  }

  const { names, before, customers, onclose }: Props = $props();

  const MAX_LENGTH = 100;
  const id = $props.id();
  const texts = words.endpoints;
  let naming = $state(
    untrack(() => ({
      network: before?.network ?? '',
      name: before?.name ?? '',
      customer: before?.customer ?? '',
    })),
  );
  let busy = $state(false);

  const missing = $derived(
    naming.network.trim() === ''
      ? texts.networkMissing
      : naming.name.trim() === ''
        ? texts.nameMissing
        : null,
  );

  async function submit(): Promise<void> {
    busy = true;
    const { network, name, customer } = naming;
    const done = await names.give(
      { network: network.trim(), name: name.trim(), customer: customer.trim() },
      before,
    );
    busy = false;
    if (done) onclose();
  }
</script>

<DialogForm
  title={before === null ? texts.add : texts.renameNamed(before.name)}
  submit={texts.save}
  refused={missing}
  {busy}
  onsubmit={submit}
  {onclose}
>
  {#if before === null}
    <div>
      <label for="{id}-network">{texts.network}</label>
      <input
        id="{id}-network"
        class="field mono"
        autocomplete="off"
        autocapitalize="off"
        spellcheck="false"
        maxlength="50"
        aria-describedby="{id}-hint"
        bind:value={naming.network}
      />
      <p id="{id}-hint" class="dim small">{texts.networkHint}</p>
    </div>
  {/if}
  <div>
    <label for="{id}-name">{texts.name}</label>
    <input id="{id}-name" class="field" autocomplete="off" maxlength={MAX_LENGTH} bind:value={naming.name} />
  </div>
  <div>
    <label for="{id}-customer">{texts.customer}</label>
    <input
      id="{id}-customer"
      class="field"
      autocomplete="off"
      maxlength={MAX_LENGTH}
      list={customers}
      bind:value={naming.customer}
    />
  </div>
</DialogForm>
