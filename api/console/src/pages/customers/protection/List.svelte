<!-- A customer's own allowlist or denylist. -->
<script lang="ts">
  import { words } from '../../../words';
  import { getAllBy } from '../../../lib/all';
  import * as api from '../../../lib/api';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import { mayInOwn } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Address from '../../../components/Address.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import LinesField, { linesOf } from '../../../components/LinesField.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import Select from '../../../components/Select.svelte';
  import type { CustomerListEntry } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import Pagination, { pageIn } from '../../compute/Pagination.svelte';
  import { runAction, announceDone } from '../../compute/writes';

  const { customer, list }: { customer: string; list: 'allow' | 'deny' } = $props();

  const PER = 10;
  const DAYS = [1, 7, 30];
  const computeTexts = words.compute;
  const texts = words.ownProtection;
  const listTexts = $derived(texts.lists[list]);
  const path = $derived(`/partitions/${customer}/lists/${list}`);
  const entries = new Polled<CustomerListEntry[]>(() => path, {
    fetch: (path, signal) => getAllBy(({ network }) => network, path, signal),
    idleMs: 30_000,
  });
  $effect(() => entries.follow());

  const sending = new Sending();
  let draft = $state<{ networks: string; note: string; days: number } | null>(null);

  function close(): void {
    draft = null;
    sending.problem = null;
  }

  async function add(): Promise<void> {
    if (draft === null) return;
    const body = {
      networks: linesOf(draft.networks) ?? [],
      note: draft.note.trim(),
      seconds: draft.days * 86_400 || undefined,
    };
    if ((await sending.run(() => api.write('POST', path, body))) === null) return;
    announceDone(path, computeTexts.saved(words.titles[list]));
    close();
  }

  const remove = (network: string) =>
    runAction(network, computeTexts.removed(network), () =>
      api.write('POST', `${path}/remove`, { networks: [network] }),
    );
</script>

<Section title={words.titles[list]}>
  {#snippet actions()}
    {#if mayInOwn('sip.lists')}<ActionButton
        kind="small"
        onclick={() => (draft = { networks: '', note: '', days: 0 })}
      >
        {listTexts.add}
      </ActionButton>{/if}
  {/snippet}
  <Loading resource={entries} />
  {#if entries.value?.length === 0}
    <EmptyState text={texts.empty} help={listTexts.about} />
  {:else if entries.value !== null}
    <table class="rows" aria-label={words.titles[list]}>
      <thead>
        <tr>
          <th>{texts.address}</th><th>{texts.note}</th><th>{texts.until}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each entries.value.slice((pageIn(list) - 1) * PER, pageIn(list) * PER) as { network, note, until } (network)}
          <tr>
            <th scope="row" class="first"><Address address={network} /></th>
            <td><bdi>{safeText(note)}</bdi></td>
            <td data-label={texts.until}>{until === null ? texts.never : shortTime(until, clock.now)}</td>
            <td class="act">
              {#if mayInOwn('sip.lists')}<ActionButton
                  kind="small"
                  label={computeTexts.named(computeTexts.remove, network)}
                  onclick={() => remove(network)}
                >
                  {computeTexts.remove}
                </ActionButton>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Pagination name={list} total={entries.value.length} per={PER} />
  {/if}
</Section>

{#if draft !== null}
  <DialogForm
    title={listTexts.add}
    submit={computeTexts.add}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={add}
    onclose={close}
  >
    <p>{listTexts.about}</p>
    <LinesField
      name="networks"
      label={texts.networks}
      hint={texts.networksHint}
      {sending}
      bind:value={draft.networks}
    />
    <Field name="note" label={texts.note} {sending} bind:value={draft.note} />
    <Select label={texts.howLong} bind:value={draft.days}>
      <option value={0}>{texts.untilRemoved}</option>
      {#each DAYS as days (days)}<option value={days}>{texts.days(days)}</option>{/each}
    </Select>
  </DialogForm>
{/if}
