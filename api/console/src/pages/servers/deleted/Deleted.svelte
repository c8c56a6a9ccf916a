<!--
  The deleted servers or the removed customers that can come back. It is absent if there are none.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { getAll } from '../../../lib/all';
  import * as api from '../../../lib/api';
  import { fullTime } from '../../../lib/format';
  import { Polled } from '../../../state/polled.svelte';
  import { questions } from '../../../state/questions.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Section from '../../../components/Section.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import type { DeletedServer, RemovedCustomer } from '../../compute/dto';
  import { runAction, mayAct } from '../../compute/writes';
  import UndeleteForm from './UndeleteForm.svelte';

  type Deleted = DeletedServer | RemovedCustomer;

  const { kind, customer }: { kind: 'servers' | 'customers'; customer?: string | undefined } = $props();

  const texts = words.deleted;
  const path = $derived(kind === 'servers' ? '/deleted-vps' : '/removed-partitions');
  const deleted = new Polled<Deleted[]>(() => path, { fetch: getAll });
  $effect(() => deleted.follow());

  const isShown = (item: Deleted) =>
    customer === undefined || ('partition' in item && item.partition === customer && !item.partition_removed);
  const rows = $derived((deleted.value ?? []).filter(isShown));
  let returning = $state.raw<Deleted | null>(null);

  function remark(item: Deleted): string {
    if ('servers' in item) return item.servers.join(', ');
    if (item.partition_removed) return texts.withCustomer(item.partition);
    return item.data_from === null ? texts.hostAway(item.host.name) : `${item.partition}, ${item.host.name}`;
  }

  async function erase({ id, name }: Deleted): Promise<void> {
    const question = {
      title: texts.eraseNamed(name),
      text: texts.erases[kind],
      yes: texts.erase,
      typed: name,
    };
    if (await questions.ask(question))
      await runAction(name, texts.erased(name), () => api.write('DELETE', `${path}/${id}`));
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
        {#each rows as item (item.id)}
          <tr>
            <th scope="row" class="wide">
              <strong>{item.name}</strong>
              <div class="dim small">{remark(item)}</div>
            </th>
            <td data-label={texts.since}>
              <Timestamp at={'servers' in item ? item.removed_at : item.deleted_at} />
            </td>
            <td class="tabular" data-label={texts.until}>{fullTime(item.until)}</td>
            <td class="act wide">
              {#if mayAct(kind === 'servers' ? 'vps.edit' : 'partition.edit')}
                <div class="buttons">
                  {#if 'servers' in item || !item.partition_removed}
                    <ActionButton
                      kind="small"
                      label={texts.undeleteNamed(item.name)}
                      onclick={() => (returning = item)}
                    >
                      {texts.undelete}
                    </ActionButton>
                  {/if}
                  <ActionButton kind="small" label={texts.eraseNamed(item.name)} onclick={() => erase(item)}>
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
