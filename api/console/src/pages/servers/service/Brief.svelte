<!-- The service of a named telephone system, in a cell of its row. -->
<script lang="ts">
  import { words } from '../../../words';
  import { isAddress } from '../../../lib/address';
  import type { Service } from '../../../lib/dto';
  import Recent from './Recent.svelte';
  import { counts, flaws, trunkTroubles } from './verdict';
  import { hasManyFailed } from '../health';

  const { service, network }: { service: Service; network: string } = $props();

  const texts = words.service;
  const trunks = $derived(trunkTroubles(service.trunks).map(({ headline }) => headline));
  const recent = $derived(service.recent_calls);
  const isImpaired = $derived(
    service.state === 'answering' &&
      [
        trunks.length,
        service.blocked_addresses,
        service.failing_accounts,
        recent?.bad,
        hasManyFailed(recent),
      ].some(Boolean),
  );
  const faults = $derived([flaws(service), ...trunks].join(' ').trim());
</script>

{#if service.state !== 'unknown'}<strong data-state={isImpaired ? 'impaired' : service.state}>
    {texts.states[service.state]}.
  </strong>{/if}
{#if (service.phones ?? service.at_least_phones) !== null && isAddress(network)}<a href="/ip/{network}">
    {counts(service)}
  </a>{:else}<span class="dim">
    {counts(service)}
  </span>{/if}
{#if faults !== ''}<p class="small">{faults}</p>{/if}
<div class="small"><Recent {recent} scope={{ system: network }} /></div>

<style>
  [data-state='answering'] {
    color: var(--good);
  }

  [data-state='silent'],
  [data-state='failing'] {
    color: var(--bad);
  }

  [data-state='impaired'],
  p {
    color: var(--warn-text);
  }
</style>
