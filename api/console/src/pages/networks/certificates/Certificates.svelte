<!-- The certificates of the console and of servers, and their authority. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { fullTime } from '../../../lib/format';
  import { Polled } from '../../../state/polled.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { route } from '../../../state/route.svelte';
  import { may, ownCustomers, isProvider } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import HostText from '../../../components/HostText.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Search from '../../../components/Search.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { Searched } from '../../compute/searched.svelte';
  import State from '../../compute/State.svelte';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';
  import { runAction, mayAct } from '../../compute/writes';
  import AddForm from './AddForm.svelte';
  import Authority from './Authority.svelte';
  import type { Acme, Certificate } from './dto';
  import GivenNames from './GivenNames.svelte';

  const PER = 50;
  /** Each state of a certificate borrows the colour of a task's state. */
  const COLOURS = {
    ordering: 'running',
    installing: 'running',
    waiting: 'stopped',
    issued: 'completed',
    installed: 'unknown',
    in_use: 'completed',
    failed: 'failed',
    expired: 'failed',
  } as const;
  const texts = words.certificates;
  const computeTexts = words.compute;
  const typed = $derived(route.params.get('q') ?? '');
  const list = new Searched<Page<Certificate>>(
    () => `/certificates?per=${PER}&page=${pageIn('page')}&q=${encodeURIComponent(typed)}`,
    {},
  ).show(({ names }) => names.join());
  const acme = new Polled<Acme>(() => (may('host.read') ? '/acme' : null), { idleMs: 60_000 });
  $effect(() => acme.follow());
  let isAdding = $state(false);

  const renew = (name: string) =>
    runAction(name, texts.ordered(name), () => api.write('POST', `/certificates/${name}/renew`));

  async function remove(name: string): Promise<void> {
    const title = computeTexts.named(computeTexts.remove, name);
    if (await questions.ask({ title, text: texts.removeHelp, yes: computeTexts.remove }))
      await runAction(name, computeTexts.removed(name), () => api.write('DELETE', `/certificates/${name}`));
  }
</script>

<PageHeader title={words.titles.certificates}>
  {#if mayAct('vps.edit')}<ActionButton
      kind="main"
      refused={acme.value?.directory === null ? texts.noAuthority : null}
      onclick={() => (isAdding = true)}
    >
      {texts.add}
    </ActionButton>{/if}
</PageHeader>
<Loading resource={list} />
{#if list.shown?.total === 0 && typed === '' && !list.isStale}
  <EmptyState text={texts.none} help={texts.intro} />
{:else if list.shown !== null}
  <search class="filters"><Search hint={texts.searchHint} /></search>
  <table class="rows" aria-label={words.titles.certificates}>
    <thead>
      <tr>
        <th>{texts.name}</th><th>{texts.owner}</th><th>{computeTexts.state}</th><th>{texts.expires}</th><th>
          {texts.nextOrder}
        </th><th><span class="unseen">{words.blocks.actions}</span></th>
      </tr>
    </thead>
    <tbody>
      {#each list.shown.items.flatMap( (certificate) => certificate.names.map( (name) => ({ name, certificate }) ) ) as { name, certificate } (name)}
        <tr>
          <th scope="row" class="wide">
            <strong>{name}</strong>
            {#if certificate.problem !== null}<div class="dim small">
                <HostText text={certificate.problem} />
              </div>{/if}
          </th>
          <td data-label={texts.owner}>
            {#if certificate.vps === null}{texts.console}{:else}<a
                class="nowrap"
                href="/servers/{certificate.vps}"
              >
                {certificate.vps}
              </a>{/if}
          </td>
          <td data-label={computeTexts.state}>
            <State state={COLOURS[certificate.state]} text={texts.states[certificate.state]} />
          </td>
          <td data-label={texts.expires}>
            {#if certificate.expires_at !== null}{fullTime(certificate.expires_at)}{/if}
          </td>
          <td data-label={texts.nextOrder}>
            {#if certificate.next_order_at !== null}{fullTime(certificate.next_order_at)}{/if}
          </td>
          <td class="act wide">
            {#if mayAct('vps.edit')}
              <ActionButton
                kind="small"
                label={computeTexts.named(texts.renew, name)}
                onclick={() => renew(name)}
              >
                {texts.renew}
              </ActionButton>
              <ActionButton
                kind="small"
                label={computeTexts.named(computeTexts.remove, name)}
                onclick={() => remove(name)}
              >
                {computeTexts.remove}
              </ActionButton>
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  <Pagination name="page" total={list.shown.total} per={PER} isStale={list.isStale} />
{/if}
{#if acme.value !== null}<Authority acme={acme.value} />{/if}
{#each isProvider() ? [] : ownCustomers() as customer (customer)}<GivenNames {customer} />{/each}
{#if isAdding}<AddForm onclose={() => (isAdding = false)} />{/if}

<style>
  tbody th {
    overflow-wrap: anywhere;
  }
</style>
