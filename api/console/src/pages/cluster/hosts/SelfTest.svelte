<!-- The last test of each telephone system of a host, and a new one on request. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Host } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import type { components } from '$openapi';
  import { attempt } from '../../../state/attempt';
  import { hosts } from '../../../state/cluster.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { may } from '../../../state/session.svelte';
  import HostText from '../../../components/HostText.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';

  type Test = components['schemas']['SelfTest'];

  const { host }: { host: Host } = $props();

  const texts = words.hosts;
  const EVERY_MS = 1500;
  /** Effects depend on the id alone, since the host object changes with every report. */
  const id = $derived(host.id);
  const test = new Resource<Test>(() => '/selftest', { params: () => ({ host: id }), every: EVERY_MS });
  const mayWrite = $derived(hosts.writesRefused === null);
  $effect(() => {
    if (mayWrite) return test.follow();
  });

  /** A busy host may answer only when the test is over. */
  let asking = $state(false);
  const running = $derived(asking || (test.value?.running ?? false));
  const refused = $derived(hosts.writesRefused ?? (running ? texts.testing : null));
  const tester = $derived(
    hosts.cluster?.hosts.find((other) => other.id === test.value?.tester)?.name ?? null,
  );
  /** The packets of these systems take another path, so the log has no result for them. */
  const elsewhere = $derived((test.value?.systems ?? []).filter(({ outcome }) => outcome === null));
  const finished = $derived(test.value !== null && test.value.started !== null && !running);

  async function start(): Promise<void> {
    if (refused !== null) return;
    asking = true;
    const started = await attempt(host.id, () => api.write<Test>('POST', '/selftest', { host: host.id }));
    // After a refusal, the host may just have begun its daily test.
    if (started === null) await test.load();
    else test.set(started);
    asking = false;
  }
</script>

<section>
  <div class="title">
    <h2 id="tests-{host.id}">{texts.tests}</h2>
    {#if may('host.operate')}
      <button
        type="button"
        class="button small"
        aria-disabled={refused !== null}
        title={refused}
        onclick={start}
      >
        {running ? texts.testing : texts.testNow}
      </button>
    {/if}
  </div>
  <p class="dim" role="status">
    {#if running && tester !== null}{texts.testingBy(tester)}
    {:else if test.value !== null && test.value.failure !== ''}<span class="bad">
        {safeText(test.value.failure)}
      </span>
    {:else}{texts.testsHelp}{/if}
  </p>
  {#if host.protection.length + elsewhere.length > 0}
    <ul aria-labelledby="tests-{host.id}">
      {#each host.protection as { system, outcome, detail, passed_at: passed } (system)}
        <li>
          <span class="mono">{system}</span>
          <span class:good={outcome === 'passed'} class:bad={outcome === 'unprotected'}>
            {words.protection.outcomes[outcome]}{#if detail !== ''}<span class="dim small">
                : <HostText text={safeText(detail)} />
              </span>{/if}
          </span>
          <span class="dim">
            {#if passed === null}{words.protection.never}{:else}{words.protection.passed}
              <Timestamp at={passed} />{/if}
          </span>
        </li>
      {/each}
      {#each elsewhere as { system } (system)}
        <li><span class="mono">{system}</span><span>{texts.elsewhere}</span></li>
      {/each}
    </ul>
  {:else if !running}
    <p>{finished && test.value?.failure === '' ? texts.nothingToTest : texts.notTested}</p>
  {/if}
</section>

<style>
  section {
    max-width: 860px;
    padding-top: 20px;
  }

  .title {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 12px;
  }

  ul {
    padding-top: 8px;
  }

  li {
    display: grid;
    grid-template-columns: minmax(0, 1fr) minmax(0, 1fr) minmax(0, 1.4fr);
    gap: 2px 16px;
    padding-block: 7px;
    border-top: 1px solid var(--line);
    overflow-wrap: anywhere;
  }

  @media (max-width: 720px) {
    li {
      grid-template-columns: minmax(0, 1fr);
    }
  }

  .good {
    color: var(--good);
  }

  .bad {
    color: var(--bad);
  }
</style>
