<!-- The licence's expiry date and host limit, or that there is none. -->
<script lang="ts">
  import { words } from '../../words';
  import { licenseDay, type Licensing } from '../../lib/license';
  import { visible } from '../../lib/text';
  import { Resource } from '../../state/resource.svelte';
  import { route } from '../../state/route.svelte';

  const say = words.license;
  const POLL_MS = 10_000;
  /** Of the time that the page shows, which may be the past. */
  const licensing = new Resource<Licensing>(() => '/license', { every: POLL_MS });
  $effect(() => licensing.follow());

  const license = $derived(licensing.value?.license);
</script>

<section aria-label={say.title}>
  {#if license}
    <dl>
      <div><dt class="dim">{say.expiry}</dt><dd>{licenseDay(license.expires_at)}</dd></div>
      <div><dt class="dim">{say.limit}</dt><dd>{license.host_limit} <span class="dim">{say.used(licensing.value?.hosts ?? 0)}</span></dd></div>
      <div><dt class="dim">{say.title}</dt><dd>{license.key} <bdi class="dim">{visible(license.customer)}</bdi></dd></div>
    </dl>
    {#if license.state !== 'valid' && route.at === null}<p class="dim">{say.renew} <code>palisade update-license</code></p>{/if}
  {:else if license === null}
    <p class="dim">{say.none}</p>
  {:else if licensing.problem !== null}
    <p class="dim">{say.failed}</p>
  {/if}
</section>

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
