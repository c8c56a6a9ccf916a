<!-- The rows of known sources. Removing one makes its address unknown at all systems. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { KnownSource, Written } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { attempt } from '../../../state/attempt';
  import { clock } from '../../../state/clock.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { may } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import AttackedSystem from '../../../components/AttackedSystem.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { reasonOf } from './reason';

  const { rows, onchange }: { rows: readonly KnownSource[]; onchange: () => unknown } = $props();

  const texts = words.knownSources;

  /** It cannot be undone, so it asks first. */
  async function remove(source: string): Promise<void> {
    if (
      !(await questions.ask({ title: texts.question(source), text: texts.questionHelp, yes: texts.remove }))
    )
      return;
    if (
      (await attempt(source, () =>
        api.write<Written>('DELETE', `/partners/${encodeURIComponent(source)}`),
      )) === null
    )
      return;
    toasts.show(source, texts.removed(source));
    await onchange();
  }
</script>

<table class="rows">
  <caption class="unseen">{texts.caption}</caption>
  <thead>
    <tr>
      <th scope="col">{texts.source}</th>
      <th scope="col">{texts.system}</th>
      <th scope="col">{texts.why}</th>
      <th scope="col">{texts.since}</th>
      <th scope="col">{texts.until}</th>
      <th scope="col"><span class="unseen">{words.blocks.actions}</span></th>
    </tr>
  </thead>
  <tbody>
    {#each rows as row (`${row.source} ${row.system}`)}
      <tr>
        <th scope="row" class="first"><a class="mono" href="/ip/{row.source}">{row.source}</a></th>
        <td data-label={texts.system}>
          {#if row.system === null}{texts.allSystems}{:else}<AttackedSystem
              address={row.system}
              name={row.system_name}
              customer={row.customer}
            />{/if}
        </td>
        <td>{reasonOf(row)}</td>
        <td data-label={texts.since}><Timestamp at={row.since} /></td>
        <td data-label={texts.until}>
          <time class="nowrap" datetime={row.until}>{shortTime(row.until, clock.now)}</time>
        </td>
        <td class="act">
          {#if row.system !== null && may('sip.lists')}
            <ActionButton
              kind="small"
              label={texts.removeNamed(row.source)}
              onclick={() => remove(row.source)}
            >
              {texts.remove}
            </ActionButton>
          {/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>
