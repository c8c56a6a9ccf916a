<!--
  The database that knows the country of an address: its age, where it comes from, and how to
  replace it.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { Problem } from '../../../lib/problem';
  import { sentence } from '../../../lib/text';
  import { hosts } from '../../../state/cluster.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import { clock } from '../../../state/clock.svelte';
  import { may } from '../../../state/session.svelte';
  import { instant } from '../../../lib/countdown';
  import HostText from '../../../components/HostText.svelte';
  import { replaceDatabase, type Source } from './database';
  import Setting from './Setting.svelte';

  interface Geo {
    database: { built_at: string; by: string } | null;
    attribution: { text: string; url: string };
  }

  /** DB-IP publishes a new one each month. */
  const OLD_MS = 60 * 86_400_000;
  const texts = words.firewall.database;
  const day = new Intl.DateTimeFormat(words.locale, { dateStyle: 'medium' });

  const geo = new Resource<Geo>(() => '/geo', { changedBy: (event) => event.kind === 'settings' });
  $effect(() => geo.follow());

  let busy = $state<'publisher' | 'file' | null>(null);
  let error = $state<string | null>(null);
  let input: HTMLInputElement | undefined;

  const allHosts = $derived(hosts.cluster?.hosts ?? []);
  const built = $derived(
    geo.value?.database?.built_at ?? allHosts.find((host) => host.this)?.geo?.built_at ?? null,
  );
  const failing = $derived(allHosts.filter((host) => host.geo !== null && host.geo.problem !== ''));
  const refused = $derived(hosts.writesRefused);

  async function replace(source: Source): Promise<void> {
    if (busy !== null || refused !== null) return;
    busy = source === 'publisher' ? source : 'file';
    error = null;
    try {
      await replaceAsked(source);
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      error = sentence(problem.message);
    }
    busy = null;
    void geo.load();
    void hosts.load();
  }

  async function replaceAsked(source: Source): Promise<void> {
    try {
      await replaceDatabase(source, false);
    } catch (problem) {
      if (!(problem instanceof Problem) || problem.code !== 'countries_change') throw problem;
      if (
        !(await questions.ask({ title: texts.differs, text: sentence(problem.message), yes: texts.anyway }))
      )
        return;
      await replaceDatabase(source, true);
    }
    toasts.show('geo', texts.replaced);
  }

  function choose(): void {
    const file = input?.files?.[0];
    if (file !== undefined) void replace(file);
    if (input !== undefined) input.value = '';
  }
</script>

<Setting name={texts.name} about={texts.about} {error}>
  {#if built !== null}
    <p>
      {texts.built(day.format(instant(built)))}
      {#if geo.value?.database}<span class="dim">{texts.by(geo.value.database.by)}</span>{/if}
    </p>
    {#if clock.now - instant(built) > OLD_MS}<p class="warn">{texts.old}</p>{/if}
  {:else if hosts.cluster !== null}
    <p class="warn">{texts.none}</p>
  {/if}
  {#each new Set(failing.map((host) => host.geo?.problem ?? '')) as problem (problem)}
    <p class="dim problem">
      {failing
        .filter((host) => host.geo?.problem === problem)
        .map((host) => host.name)
        .join(', ')}: <HostText text={sentence(problem)} />
    </p>
  {/each}
  <div class="buttons">
    {#if may('settings.edit')}
      <button
        type="button"
        class="button"
        aria-disabled={busy !== null || refused !== null}
        title={refused}
        onclick={() => replace('publisher')}
      >
        {busy === 'publisher' ? texts.fetching : texts.fetch}
      </button>
      <button
        type="button"
        class="button"
        aria-disabled={busy !== null || refused !== null}
        title={refused}
        onclick={() => busy === null && refused === null && input?.click()}
      >
        {busy === 'file' ? texts.uploading : texts.upload}
      </button>
    {/if}
    <input
      class="unseen"
      type="file"
      accept=".mmdb,.gz"
      tabindex="-1"
      aria-label={texts.file}
      bind:this={input}
      onchange={choose}
    />
  </div>
  {#if geo.value !== null}
    <p class="small">
      <a href={geo.value.attribution.url} target="_blank" rel="noreferrer">{geo.value.attribution.text}</a>
    </p>
  {/if}
</Setting>

<style>
  .warn {
    color: var(--warn-text);
  }

  .problem {
    overflow-wrap: anywhere;
  }

  .buttons {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
    margin-block: 10px 8px;
  }
</style>
