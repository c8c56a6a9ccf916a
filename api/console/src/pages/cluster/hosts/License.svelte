<!-- The licence's expiry date and host limit, or that there is none. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { licenseDay, type Licensing } from '../../../lib/license';
  import { safeText } from '../../../lib/text';
  import { attempt } from '../../../state/attempt';
  import { licensing as banner } from '../../../state/license';
  import { Resource } from '../../../state/resource.svelte';
  import { may } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';

  /** With `isBrief`, nothing is shown unless there is a licence. */
  const { isBrief = false }: { isBrief?: boolean } = $props();

  const texts = words.license;
  const POLL_MS = 10_000;
  /** This is the licence at the time that the page shows, which may be the past. */
  const licensing = new Resource<Licensing>(() => '/license', { every: POLL_MS });
  $effect(() => licensing.follow());

  const license = $derived(licensing.value?.license);

  async function renew(): Promise<void> {
    const applied = await attempt('license', () =>
      api.write<components['schemas']['LicenseApplied']>('POST', '/license/fetch', {}),
    );
    if (applied === null) return;
    toasts.show('license', applied.changed ? words.hosts.renewed : words.hosts.notRenewed);
    await Promise.all([licensing.load(), banner.load()]);
  }
</script>

{#if license || !isBrief}
  <section aria-label={texts.title}>
    {#if license}
      <dl>
        <div>
          <dt class="dim">{texts.expiry}</dt>
          <dd>{licenseDay(license.expires_at)}</dd>
        </div>
        <div>
          <dt class="dim">{texts.limit}</dt>
          <dd>{license.host_limit} <span class="dim">{texts.used(licensing.value?.hosts ?? 0)}</span></dd>
        </div>
        <div>
          <dt class="dim">{texts.title}</dt>
          <dd>{license.key} <bdi class="dim">{safeText(license.customer)}</bdi></dd>
        </div>
      </dl>
      {#if license.state !== 'valid' && may('host.members')}<ActionButton kind="small" onclick={renew}>
          {words.hosts.renew}
        </ActionButton>{/if}
    {:else if license === null}
      <p class="dim">{texts.none}</p>
    {:else if licensing.problem !== null}
      <p class="dim">{texts.failed}</p>
    {/if}
  </section>
{/if}

<style>
  section,
  dl {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 4px 32px;
    min-width: 0;
    overflow-wrap: anywhere;
  }

  section {
    box-sizing: content-box;
    min-height: 1lh;
    padding-block: 12px;
  }

  div {
    display: flex;
    gap: 8px;
  }

  dt {
    flex: none;
  }
</style>
