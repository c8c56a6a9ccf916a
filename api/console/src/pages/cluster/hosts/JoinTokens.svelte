<!-- Join tokens that are still valid, and their revocation. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { remaining } from '../../../lib/countdown';
  import type { components } from '$openapi';
  import { attempt } from '../../../state/attempt';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { toasts } from '../../../state/toasts.svelte';

  type JoinToken = components['schemas']['JoinToken'];

  const texts = words.hosts;
  const EVERY_MS = 5000;
  /** This much of the id is enough to tell two tokens apart. */
  const SHOWN = 8;
  const tokens = new Resource<Page<JoinToken>>(() => '/join-tokens', { every: EVERY_MS });
  $effect(() => tokens.follow());

  const open = $derived(
    (tokens.value?.items ?? []).flatMap((token) => {
      const left = remaining(token.expires, token.expires, clock.now);
      return left.state === 'running' ? [{ ...token, left: left.text }] : [];
    }),
  );

  async function revoke(id: string): Promise<void> {
    if (hosts.writesRefused !== null) return;
    const done = await attempt(id, () => api.write('DELETE', `/join-tokens/${id}`));
    if (done !== null) toasts.show(id, texts.revoked);
    await tokens.load();
  }
</script>

{#if open.length > 0}
  <section>
    <h2 id="tokens">{texts.tokens}</h2>
    <table class="rows" aria-labelledby="tokens">
      <thead>
        <tr>
          <th>{texts.token}</th><th>{texts.newHost}</th><th>{texts.left}</th><th>
            <span class="unseen">{texts.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each open as { id, role, left } (id)}
          <tr>
            <th scope="row" class="first"><code title={id}>{id.slice(0, SHOWN)}</code></th>
            <td>{role === 'voter-capable' ? texts.mayVote : texts.sensorOnly}</td>
            <td class="tabular" data-label={texts.left}>{left}</td>
            <td class="act">
              <button
                type="button"
                class="button small"
                aria-label={texts.revokeNamed(id.slice(0, SHOWN))}
                aria-disabled={hosts.writesRefused !== null}
                title={hosts.writesRefused}
                onclick={() => revoke(id)}
              >
                {texts.revoke}
              </button>
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  </section>
{/if}

<style>
  section {
    max-width: 860px;
    padding-top: 32px;
  }
</style>
