<!-- A network for a server, and an address in it: the next free one unless another is typed. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import { Polled } from '../../state/polled.svelte';
  import type { Sending } from '../../state/sending.svelte';
  import { isProvider } from '../../state/session.svelte';
  import Field from '../../components/Field.svelte';
  import Loading from '../../components/Loading.svelte';
  import Select from '../../components/Select.svelte';
  import type { Network } from './dto';
  import { linkOf, type Link } from './link';
  import Remark from './Remark.svelte';

  interface Props {
    network: string;
    address: string;
    /** The form offers this customer's networks, and those of `system` that the user may use. */
    customer: string;
    /**
     * The networks of the server or its original, which it may use even if the user cannot list
     * them.
     */
    currentNetworks?: string[];
    /** The component sets it to the link of the chosen network, or to null if that is unknown. */
    link?: Link | null;
    /** It is shown below the network's field. */
    hint?: string;
    /** The label of the address field. */
    label?: string;
    sending: Sending;
  }

  let {
    network = $bindable(),
    address = $bindable(),
    link = $bindable(),
    customer,
    currentNetworks = [],
    hint = '',
    label = words.compute.address,
    sending,
  }: Props = $props();

  const texts = words.compute;
  const allNetworks = new Polled<Network[]>(() => '/networks', { fetch: getAll });
  $effect(() => allNetworks.follow());

  const networks = $derived(
    (allNetworks.value ?? []).filter(
      (candidate) =>
        candidate.partition === customer ||
        candidate.partition === 'system' ||
        currentNetworks.includes(candidate.name),
    ),
  );
  const unlisted = $derived(
    allNetworks.value === null
      ? []
      : currentNetworks
          .filter((name) => !networks.some((candidate) => candidate.name === name))
          .map((name) => ({ name, range: null, next_free_address: null })),
  );
  const offered = $derived([...networks, ...unlisted]);
  const free = $derived(offered.find(({ name }) => name === network)?.next_free_address ?? '');
  /** In a network of the provider a customer gets the next free address. */
  const mayChoose = $derived(
    isProvider() ||
      networks.some((candidate) => candidate.name === network && candidate.partition !== 'system'),
  );
  let proposed = '';

  $effect(() => {
    if (allNetworks.value !== null && !offered.some(({ name }) => name === network))
      network = offered[0]?.name ?? '';
  });
  $effect(() => {
    link = linkOf(network, networks);
  });
  $effect(() => {
    if (!mayChoose) address = '';
  });
  $effect(() => {
    const next = free;
    if (next === proposed) return;
    if (address === proposed) address = next;
    proposed = next;
  });
</script>

<Loading resource={allNetworks} />
{#if offered.length > 0}
  <Select label={texts.network} {hint} bind:value={network}>
    {#each offered as { name, range } (name)}<option value={name}>
        {range === null ? name : `${name} - ${range}`}
      </option>{/each}
  </Select>
  {#if networks.some(({ name, follows }) => name === network && follows === 'no')}
    <Remark>{texts.addressStays}</Remark>
  {/if}
  {#if mayChoose}<Field
      name="address"
      {label}
      hint={free === '' ? texts.anyFree : texts.nextFree(free)}
      {sending}
      bind:value={address}
    />{:else}<p>{texts.sharedNetwork}</p>{/if}
{:else if allNetworks.value !== null}
  <Remark>
    {#if isProvider()}{texts.noNetwork}
      <a href="/networks">{words.titles.networks}</a>{:else}{texts.noneOffered}{/if}
  </Remark>
{/if}
