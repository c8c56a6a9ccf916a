<!-- The last test of each telephone system, unprotected ones first. -->
<script lang="ts">
  import { words } from '../words';
  import { protection } from '../lib/cluster';
  import type { Host } from '../lib/dto';
  import { safeText } from '../lib/text';
  import HostText from './HostText.svelte';
  import Timestamp from './Timestamp.svelte';

  const { hosts }: { hosts: readonly Host[] } = $props();

  const rows = $derived(protection(hosts));
  const more = $derived(hosts.reduce((sum, host) => sum + host.protection.length, 0) - rows.length);

  /** Leaves the port out, since attacks name a system without it. */
  function attacksOn(system: string): string {
    return `/attacks?q=${encodeURIComponent(`to:${system.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1')}`)}`;
  }
</script>

{#if rows.length > 0}
  <section>
    <h2 id="protection">{words.protection.title}</h2>
    <table class="rows" aria-labelledby="protection">
      <thead>
        <tr>
          <th>{words.protection.system}</th><th>{words.protection.host}</th><th>
            {words.protection.result}
          </th><th>{words.dashboard.lastPassed}</th>
        </tr>
      </thead>
      <tbody>
        {#each rows as { host, test } (`${host.id} ${test.system}`)}
          <tr class:bad={test.outcome !== 'passed'}>
            <td class="first"><a class="mono" href={attacksOn(test.system)}>{test.system}</a></td>
            <td class="mono">{host.name}</td>
            <td class="outcome">
              <span class="nowrap">
                {words.protection.outcomes[test.outcome]}
              </span>{#if test.detail !== ''}<span class="dim small">
                  : <HostText text={safeText(test.detail)} />
                </span>{/if}
            </td>
            <td data-label={words.dashboard.lastPassed}>
              {#if test.passed_at === null}<span class="dim">{words.protection.never}</span>{:else}<Timestamp
                  at={test.passed_at}
                />{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    {#if more > 0}<p class="small"><a href="/hosts">{words.dashboard.allProtected(more)}</a></p>{/if}
  </section>
{/if}

<style>
  section {
    min-width: 0;
  }

  h2 {
    min-height: 28px;
    margin-bottom: 4px;
  }

  a {
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }

  .outcome {
    color: var(--good);
  }

  .bad .first a,
  .bad .outcome {
    color: var(--bad);
  }
</style>
