<!-- A host: its state, its servers, its load and room, and what its death would mean. -->
<script lang="ts">
  import { words } from '../../../words';
  import { may } from '../../../state/session.svelte';
  import Bar from './Bar.svelte';
  import Exclude from './Exclude.svelte';
  import { attacksLink } from './hosts';
  import IfHostFails from './IfHostFails.svelte';
  import ServerCounts from './ServerCounts.svelte';
  import Status from './Status.svelte';
  import { MEASURES, type Row } from './usage';

  const { host, usage, older }: Row & { older: boolean } = $props();

  const texts = words.hosts;
</script>

<tr>
  <th scope="row" class="half">
    <a class="name" href="/hosts/{host.id}">{host.name}</a>
    <div class="dim small">{host.address?.replace(/:\d+$/, '') ?? ''}</div>
  </th>
  <td class="half">
    <Status {host} />
    {#if host.version !== ''}
      <div class="small" class:dim={!older} class:warn={older}>
        {words.account.version(host.version)}{older ? `, ${texts.outdated}` : ''}
      </div>
      <div class="dim small kernel" title={host.kernel}>{texts.kernel} {host.kernel}</div>
    {/if}
  </td>
  <td class="half"><ServerCounts {usage} /></td>
  <td class="half" data-label={texts.ifItDies}><IfHostFails {usage} /></td>
  {#each MEASURES as measure (measure)}<td class="measure" data-label={texts.measures[measure]}>
      <Bar {usage} {measure} />
    </td>{/each}
  <td class="act wide">
    <div>
      {#if may('sip.read')}<a
          class="button small plain"
          href={attacksLink(host)}
          aria-label={texts.attacksOf(host.name)}
        >
          {texts.attacks}
        </a>{/if}
      {#if may('host.edit')}<Exclude {host} class="button small plain" />{/if}
    </div>
  </td>
</tr>

<style>
  .name {
    display: inline-block;
    min-width: 24px;
    padding-block: 2px;
    font-weight: 600;
  }

  .kernel {
    max-width: 20ch;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .warn {
    color: var(--warn-text);
  }

  .act div :global(.button) {
    padding-inline: 0;
    color: var(--accent);
  }

  .act div {
    display: flex;
    gap: 0 20px;
  }

  @media (min-width: 721px) {
    .measure {
      width: 10%;
    }

    .act div {
      flex-direction: column;
      align-items: flex-end;
      padding-block: 6px;
    }
  }

  @media (max-width: 720px) {
    .half,
    .measure {
      flex: 1 1 45%;
      align-self: flex-start;
    }

    td::before {
      font-size: 12px;
    }
  }
</style>
