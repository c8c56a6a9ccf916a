<!-- The deleted servers or the removed customers that can come back. It is absent if there are none. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import * as api from '../../lib/api';
  import { fullTime } from '../../lib/format';
  import { Polled } from '../../state/polled.svelte';
  import { questions } from '../../state/questions.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Section from '../../components/Section.svelte';
  import Timestamp from '../../components/Timestamp.svelte';
  import type { DeletedServer, RemovedCustomer } from '../compute/dto';
  import { act, mayAct } from '../compute/writes';
  import UndeleteForm from './UndeleteForm.svelte';

  type Kept = DeletedServer | RemovedCustomer;

  const { kind, customer }: { kind: 'servers' | 'customers'; customer?: string | undefined } = $props();

  const texts = words.deleted;
  const path = $derived(kind === 'servers' ? '/deleted-vps' : '/removed-partitions');
  const kept = new Polled<Kept[]>(() => path, { fetch: getAll });
  $effect(() => kept.follow());

  const isShown = (own: Kept) =>
    customer === undefined || ('partition' in own && own.partition === customer && !own.partition_removed);
  const rows = $derived((kept.value ?? []).filter(isShown));
  let returning = $state.raw<Kept | null>(null);

  function remark(own: Kept): string {
    if ('servers' in own) return own.servers.join(', ');
    if (own.partition_removed) return texts.withCustomer(own.partition);
    return own.data_from === null ? texts.hostAway(own.host.name) : `${own.partition}, ${own.host.name}`;
  }

  async function erase({ id, name }: Kept): Promise<void> {
    const question = { title: texts.eraseNamed(name), text: texts.erases[kind], yes: texts.erase, typed: name };
    if (await questions.ask(question))
      await act(name, texts.erased(name), () => api.write('DELETE', `${path}/${id}`));
  }
</script>

{#if rows.length > 0}
  <Section title={texts.titles[kind]}>
    <p class="dim">{texts.about}</p>
    <table class="rows" aria-label={texts.titles[kind]}>
      <thead>
        <tr>
          <th>{words.compute.name}</th><th>{texts.since}</th><th>{texts.until}</th>
          <th><span class="unseen">{words.blocks.actions}</span></th>
        </tr>
      </thead>
      <tbody>
        {#each rows as own (own.id)}
          <tr>
            <th scope="row" class="wide">
              <strong>{own.name}</strong>
              <div class="dim small">{remark(own)}</div>
            </th>
            <td data-label={texts.since}><Timestamp at={'servers' in own ? own.removed_at : own.deleted_at} /></td>
            <td class="tabular" data-label={texts.until}>{fullTime(own.until)}</td>
            <td class="act wide">
              {#if mayAct(kind === 'servers' ? 'vps.edit' : 'partition.edit')}
                <div class="buttons">
                  {#if 'servers' in own || !own.partition_removed}
                    <ActionButton kind="small" label={texts.undeleteNamed(own.name)} onclick={() => (returning = own)}>
                      {texts.undelete}
                    </ActionButton>
                  {/if}
                  <ActionButton kind="small" label={texts.eraseNamed(own.name)} onclick={() => erase(own)}>
                    {texts.erase}
                  </ActionButton>
                </div>
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  </Section>
{/if}

{#if returning !== null}
  <UndeleteForm
    {kind}
    path="{path}/{returning.id}"
    former={returning.name}
    onclose={() => (returning = null)}
  />
{/if}
