<!-- The members of the cluster, and who leads it. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { isResponding } from '../../../lib/cluster';
  import type { Cluster, Host, Role } from '../../../lib/dto';
  import { formatNumber } from '../../../lib/format';
  import { attempt } from '../../../state/attempt';
  import { hosts } from '../../../state/cluster.svelte';
  import { may } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { cannotLead } from './quorum';

  const { cluster }: { cluster: Cluster } = $props();

  const texts = words.health;
  const ROLES: Record<Role, string> = {
    ...texts.roles,
    'pre-candidate': texts.roles.candidate,
    unknown: words.cluster.noAnswer,
  };
  const TITLES: Partial<Record<Role, string>> = { leader: texts.leaderTitle, learner: texts.learnerTitle };
  /** Certificates and one-time passwords tolerate less than this. */
  const CLOCK_WRONG_MS = 2000;
  /** A difference below this is within the error of the measurement. */
  const CLOCK_RIGHT_MS = 50;

  let next = $state<string | null>(null);

  const refused = (host: Host) => {
    const reason = cannotLead(host);
    return hosts.writesRefused ?? (reason === null ? null : texts.cannotLead[reason]);
  };

  function clockOf(offset: number | null): string {
    if (offset === null) return '–';
    if (Math.abs(offset) >= CLOCK_WRONG_MS) return texts.clockWrong(Math.round(Math.abs(offset) / 1000));
    return Math.abs(offset) <= CLOCK_RIGHT_MS ? texts.clockRight : texts.clockOff(offset);
  }

  async function lead(host: Host): Promise<void> {
    if (next !== null || refused(host) !== null) return;
    const before = cluster.hosts.find(({ id }) => id === cluster.leader);
    next = host.id;
    const done = await attempt('leader', () => api.write('POST', '/cluster/transfer', { to: host.id }));
    await hosts.load();
    next = null;
    if (done === null) return;
    const undo = before && {
      label: texts.undo(before.name),
      run: () => void lead(hosts.cluster?.hosts.find(({ id }) => id === before.id) ?? before),
    };
    toasts.show('leader', texts.leadsNow(host.name), undo ?? null);
  }
</script>

<section>
  <h2 id="members">{texts.members}</h2>
  <table class="rows" aria-labelledby="members">
    <thead>
      <tr>
        <th>{texts.member}</th><th>{texts.role}</th><th>{texts.lag}</th><th>{texts.clock}</th><th>
          {texts.heard}
        </th>
        <th><span class="unseen">{texts.actions}</span></th>
      </tr>
    </thead>
    <tbody>
      {#each cluster.hosts as host (host.id)}
        {@const responding = isResponding(host)}
        {@const role = responding ? host.role : 'unknown'}
        <tr class:silent={!responding}>
          <th scope="row" class="first">
            <a class="mono" href="/hosts/{host.id}">{host.name}</a>
            {#if host.witness}<span class="dim small">{words.cluster.witness}</span>{/if}
            {#if host.this}<span class="dim small">{words.cluster.thisHost}</span>{/if}
          </th>
          <td class="role" class:leads={role === 'leader'} title={TITLES[role]}>{ROLES[role]}</td>
          <td class="tabular" data-label={texts.lag}>
            {responding && host.lag !== null ? formatNumber(host.lag) : '–'}
          </td>
          <td
            class="tabular"
            class:wrong={responding && Math.abs(host.clock_offset_ms ?? 0) >= CLOCK_WRONG_MS}
            data-label={texts.clock}
            title={texts.clockTitle}
          >
            {responding ? clockOf(host.clock_offset_ms) : '–'}
          </td>
          <td data-label={texts.heard}>
            {#if host.unknown_since !== null}<Timestamp at={host.unknown_since} />{:else if responding}{words
                .time.justNow}{:else}–{/if}
          </td>
          <td class="act">
            {#if may('host.operate')}
              <button
                type="button"
                class="button small"
                aria-label={texts.makeLeaderNamed(host.name)}
                aria-disabled={next !== null || refused(host) !== null}
                title={refused(host)}
                onclick={() => lead(host)}
              >
                {next === host.id ? texts.transferring : texts.makeLeader}
              </button>
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
</section>

<style>
  section {
    margin-bottom: 32px;
  }

  .leads {
    font-weight: 600;
  }

  .silent .role,
  .wrong {
    color: var(--bad);
  }
</style>
