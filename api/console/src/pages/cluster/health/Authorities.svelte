<!-- The authorities that sign the hosts' certificates, their replacement and retirement. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Cluster } from '../../../lib/dto';
  import { attempt } from '../../../state/attempt';
  import { hosts } from '../../../state/cluster.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { may } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import { authorities, type Authority } from './quorum';

  const { cluster }: { cluster: Cluster } = $props();

  const texts = words.health;
  const list = new Intl.ListFormat(words.locale);
  /** This much of the hash is enough to tell two authorities apart. */
  const SHOWN = 16;
  const rows = $derived(authorities(cluster));

  async function rotate(): Promise<void> {
    if (hosts.writesRefused !== null) return;
    if (!(await questions.ask({ title: texts.rotateTitle, text: texts.rotateText, yes: texts.rotateYes })))
      return;
    const done = await attempt('authority', () => api.write('POST', '/authorities'));
    if (done !== null) toasts.show('authority', texts.rotated);
    await hosts.load();
  }

  const refused = ({ hosts: users }: Authority) =>
    hosts.writesRefused ?? (users.length > 0 ? texts.retireInUse(list.format(users)) : null);

  async function retire(authority: Authority): Promise<void> {
    if (refused(authority) !== null) return;
    if (!(await questions.ask({ title: texts.retireTitle, text: texts.retireText, yes: texts.retireYes })))
      return;
    const done = await attempt('authority', () => api.write('DELETE', `/authorities/${authority.hash}`));
    if (done !== null) toasts.show('authority', texts.retired);
    await hosts.load();
  }
</script>

<section>
  <div class="title">
    <h2 id="authorities">{texts.authorities}</h2>
    {#if may('host.members')}
      <button
        type="button"
        class="button small"
        aria-disabled={hosts.writesRefused !== null}
        title={hosts.writesRefused}
        onclick={rotate}
      >
        {texts.rotate}
      </button>
    {/if}
  </div>
  <p class="dim">{texts.authoritiesHelp}</p>
  <table class="rows" aria-labelledby="authorities">
    <thead>
      <tr>
        <th>{texts.authority}</th><th>{texts.part}</th><th>{texts.certificates}</th><th>
          <span class="unseen">{texts.actions}</span>
        </th>
      </tr>
    </thead>
    <tbody>
      {#each rows as row (row.hash)}
        <tr>
          <th scope="row" class="first"><code title={row.hash}>{row.hash.slice(0, SHOWN)}</code></th>
          <td>{row.signs ? texts.signs : texts.retiring}</td>
          <td data-label={texts.certificates}>
            {row.hosts.length === 0 ? texts.noCertificates : list.format(row.hosts)}
          </td>
          <td class="act">
            {#if !row.signs}
              {#if may('host.members')}
                <button
                  type="button"
                  class="button small"
                  aria-disabled={refused(row) !== null}
                  title={refused(row)}
                  onclick={() => retire(row)}
                >
                  {texts.retire}
                </button>
              {/if}
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
</section>

<style>
  .title {
    display: flex;
    align-items: center;
    gap: 12px;
  }

  .title + .dim {
    max-width: 60em;
    padding-block: 2px 8px;
  }
</style>
