<!-- The registrations of a telephone system at its carriers. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Trunk } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import Section from '../../../components/Section.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';

  const { trunks }: { trunks: readonly Trunk[] } = $props();

  const texts = words.service;
</script>

<Section title={texts.trunks}>
  <table class="rows" aria-label={texts.trunks}>
    <thead>
      <tr><th>{texts.registrar}</th><th>{texts.account}</th><th>{texts.state}</th><th>{texts.since}</th></tr>
    </thead>
    <tbody>
      {#each trunks as { registrar, account, state, status, since }, index (index)}
        <tr>
          <th scope="row" class="mono wide"><bdi>{safeText(registrar)}</bdi></th>
          <td class="mono"><bdi>{safeText(account)}</bdi></td>
          <td>
            {#if state === 'registered'}{texts.trunkStates[state]}{:else}<strong>
                {texts.trunkStates[state]}{status === null ? '' : ` (SIP ${status})`}
              </strong>{/if}
          </td>
          <td><Timestamp at={since} /></td>
        </tr>
      {/each}
    </tbody>
  </table>
</Section>

<style>
  table {
    max-width: 720px;
  }

  strong {
    color: var(--bad);
  }
</style>
