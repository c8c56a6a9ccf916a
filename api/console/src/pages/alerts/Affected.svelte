<!--
  The servers that an alert affects. If their fate is known, the first rows show at once and the
  rest is folded.
-->
<script lang="ts">
  import { words } from '../../words';
  import { duration } from '../../lib/countdown';
  import type { Affected } from '../../lib/dto';
  import { safeText } from '../../lib/text';
  import { fateOf, hasFates } from './affected';

  const { affected }: { affected: Affected[] } = $props();

  const FIRST = 5;
  const texts = words.alerts;
  let isOpen = $state(false);
  const isFated = $derived(hasFates({ affected }));
  const hasPoints = $derived(isFated && affected.some((item) => item.point_age_seconds !== null));
  const first = $derived(isFated ? FIRST : 0);
  const shown = $derived(isOpen ? affected : affected.slice(0, first));
</script>

{#if shown.length > 0}
  <div class:scrolls={isOpen}>
    <table aria-label={texts.affected}>
      <thead>
        <tr>
          <th>{texts.columns.server}</th><th>{texts.columns.customer}</th>
          {#if isFated}<th>{texts.columns.fate}</th>{/if}
          {#if hasPoints}<th>{texts.columns.point}</th>{/if}
        </tr>
      </thead>
      <tbody>
        {#each shown as item (item.server.id)}
          <tr>
            <th scope="row"><a href="/servers/{item.server.id}">{item.server.name}</a></th>
            <td class="dim side">{safeText(item.partition_display_name ?? item.partition)}</td>
            {#if isFated}<td data-fate={item.fate}>{fateOf(item)}</td>{/if}
            {#if hasPoints}
              <td class="dim tabular side">
                {#if item.point_age_seconds !== null}<span class="label">{texts.columns.point}</span>
                  <span class="nowrap">{texts.old(duration(item.point_age_seconds * 1000))}</span>{/if}
              </td>
            {/if}
          </tr>
        {/each}
      </tbody>
    </table>
  </div>
{/if}
{#if affected.length > first}
  <button type="button" class="link" aria-expanded={isOpen} onclick={() => (isOpen = !isOpen)}>
    {isOpen ? texts.fold : texts.unfold(affected.length)}
  </button>
{/if}

<style>
  div {
    position: relative;
    max-width: 880px;
    margin-top: 6px;
  }

  .scrolls {
    max-height: 60vh;
    overflow-y: auto;
  }

  th,
  td {
    padding: 2px 16px 2px 0;
  }

  thead th {
    font-size: 12px;
  }

  tbody tr {
    border-top: 1px solid var(--line);
  }

  a,
  button {
    display: inline-block;
    justify-self: start;
    min-width: 24px;
    padding-block: 3px;
  }

  [data-fate='needs_person'] {
    font-weight: 600;
  }

  .label {
    display: none;
  }

  @media (max-width: 720px) {
    thead {
      position: absolute;
      width: 1px;
      height: 1px;
      overflow: hidden;
      clip-path: inset(50%);
    }

    tbody tr {
      display: flex;
      flex-wrap: wrap;
      align-items: baseline;
      column-gap: 12px;
      padding-block: 2px 4px;
    }

    th,
    td {
      padding: 0;
    }

    /* The server and its customer fill the first line. */
    tbody th {
      flex: 1 1 50%;
    }

    tbody th + td {
      flex: 1 1 40%;
    }

    .side {
      margin-inline-start: auto;
      font-size: 12px;
      text-align: end;
    }

    .label {
      display: inline;
    }
  }
</style>
