<!-- The ports of public addresses that lead to a server. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { questions } from '../../../state/questions.svelte';
  import { isProvider } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Section from '../../../components/Section.svelte';
  import type { Server } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { runAction, mayAct } from '../../compute/writes';
  import ForwardForm from './ForwardForm.svelte';
  import MoveForm from './MoveForm.svelte';
  import { nameOf } from './ports';

  const { server, refused }: { server: Server; refused: string | null } = $props();

  const texts = words.routing;
  const computeTexts = words.compute;
  const mayChange = $derived(mayAct('storage.edit') && isProvider());
  let adding = $state(false);
  let moving = $state(false);
  const move = $derived(
    server.forwards.length > 0 ? texts.move : server.lost?.forwards ? texts.giveBack : null,
  );

  async function remove(forward: Server['forwards'][number]): Promise<void> {
    const path = `/vps/${server.id}/forwards/${forward.protocol}:${forward.ports}`;
    const isAgreed = await questions.ask({
      title: computeTexts.named(computeTexts.remove, nameOf(forward)),
      text: `${texts.removeHelp(forward.at)} ${texts.restarts}`,
      yes: computeTexts.remove,
    });
    if (isAgreed)
      await runAction(server.name, computeTexts.removed(nameOf(forward)), () => api.write('DELETE', path));
  }
</script>

{#if server.forwards.length > 0 || server.lost || (mayChange && server.nics.length > 0)}
  <Section title={texts.forwards}>
    {#snippet actions()}
      {#if mayChange}<ActionButton kind="small" {refused} onclick={() => (adding = true)}>
          {texts.add}
        </ActionButton>{/if}
      {#if mayChange && move}<ActionButton kind="small" {refused} onclick={() => (moving = true)}>
          {move}
        </ActionButton>{/if}
    {/snippet}
    {#if server.lost?.forwards}<p class="warn lost">{texts.lost(server.lost.forwards)}</p>{/if}
    {#if server.lost?.names.length}<p class="warn lost">
        {texts.lostNames(server.lost.names.join(', '))}
      </p>{/if}
    {#if server.forwards.length === 0}
      <EmptyState text={texts.none} help={texts.noneHelp} />
    {:else}
      <table class="rows" aria-label={texts.forwards}>
        <thead>
          <tr>
            <th>{texts.ports}</th>
            <th>{texts.at}</th>
            <th>{texts.toPort}</th>
            <th><span class="unseen">{words.blocks.actions}</span></th>
          </tr>
        </thead>
        <tbody>
          {#each server.forwards as forward (`${forward.at} ${nameOf(forward)}`)}
            {@const { at, host, follows } = forward}
            <tr>
              <th scope="row" class="wide"><span class="mono">{nameOf(forward)}</span></th>
              <td class="wide">
                <span class="mono">{at}</span>
                {#if follows}
                  <div class="dim small">
                    {texts.follows}{host === null ? '' : `, ${texts.heldBy(host.name)}`}
                  </div>
                {:else}
                  <div class="warn small">{texts.endsWith(host?.name)}</div>
                {/if}
              </td>
              <td class="inner" data-label={texts.toPort}>
                <span class="mono">{forward.to_ports}</span>
                {#if forward.closed}<div class="warn small">{texts.toClosed}</div>{/if}
              </td>
              <td class="act">
                {#if mayChange}
                  <ActionButton
                    kind="small"
                    label={computeTexts.named(computeTexts.remove, nameOf(forward))}
                    {refused}
                    onclick={() => remove(forward)}
                  >
                    {computeTexts.remove}
                  </ActionButton>
                {/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
      {#if !isProvider()}<p class="dim">{texts.onlyProvider}</p>{/if}
    {/if}
  </Section>
{/if}
{#if adding}<ForwardForm {server} onclose={() => (adding = false)} />{/if}
{#if moving && move}<MoveForm {server} title={move} onclose={() => (moving = false)} />{/if}

<style>
  .warn {
    color: var(--warn-text);
  }

  /* On a phone, the button shares its line. */
  .inner {
    flex: 1;
  }

  p {
    margin-top: 16px;
  }

  .lost {
    margin: 0 0 16px;
  }
</style>
