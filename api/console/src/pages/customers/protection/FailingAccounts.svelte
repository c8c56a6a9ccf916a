<!-- The accounts that keep failing at a customer's systems; nothing if there are none. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Page } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import Address from '../../../components/Address.svelte';
  import Section from '../../../components/Section.svelte';
  import type { ForgottenLine } from '../../compute/dto';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';

  const { customer }: { customer: string } = $props();

  const PER = 10;
  const texts = words.ownProtection.lines;
  const lines = new Polled<Page<ForgottenLine>>(
    () => `/partitions/${customer}/forgotten-lines?per=${PER}&page=${pageIn('lines')}`,
  );
  $effect(() => lines.follow());
</script>

{#if lines.value !== null && lines.value.total > 0}
  <Section title={texts.title} about={String(lines.value.total)}>
    <p class="dim">{texts.advice}</p>
    <table class="rows" aria-label={texts.title}>
      <thead>
        <tr>
          <th>{texts.account}</th><th>{words.ownProtection.address}</th><th>{texts.system}</th><th>
            {texts.seen}
          </th>
        </tr>
      </thead>
      <tbody>
        {#each lines.value.items as { account, source, system, user_agent, at }, index (index)}
          <tr>
            <th scope="row" class="first mono">{account}</th>
            <td class="wide"><Address address={source} /> <span class="dim small">{user_agent}</span></td>
            <td class="mono">{system}</td>
            <td>{shortTime(at, clock.now)}</td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Pagination name="lines" total={lines.value.total} per={PER} />
  </Section>
{/if}

<style>
  p {
    margin-bottom: 8px;
  }
</style>
