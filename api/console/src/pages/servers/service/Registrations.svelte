<!-- What registers at a server or from it: failing accounts, phones and trunks. -->
<script lang="ts">
  import { words } from '../../../words';
  import { route } from '../../../state/route.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import type { Server } from '../../compute/dto';
  import Failing from './Failing.svelte';
  import { polledPhones } from './phones';
  import Recent from './Recent.svelte';
  import SystemPhones from './SystemPhones.svelte';
  import Trunks from './Trunks.svelte';

  const { server }: { server: Server } = $props();

  const texts = words.service;
  const phones = polledPhones(() => `/vps/${server.id}/phones`);
  $effect(() => phones.follow());

  const failing = $derived(phones.value?.failing ?? []);
  /** The attempts of unknown sources come after the phones, unless the search has led to one. */
  const isUrgent = $derived(
    failing.some(({ stranger, account }) => !stranger || account === route.params.get('phone')),
  );
</script>

<div><Recent recent={server.service.recent_calls} scope={{ vps: server.id }} /></div>
{#if isUrgent}<Failing accounts={failing} />{/if}
<Section title={texts.phones}>
  <Loading resource={phones} />
  <SystemPhones list={phones.value} label={texts.phones} />
</Section>
{#if !isUrgent}<Failing accounts={failing} />{/if}
{#if server.service.trunks.length > 0}<Trunks trunks={server.service.trunks} />{/if}

<style>
  div {
    margin-top: 16px;
  }
</style>
