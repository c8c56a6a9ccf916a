<!--
  What each form for a takeover says and asks: the wait, the reason, the force and the confirmation.
-->
<script lang="ts" module>
  export const newDraft = () => ({ reason: '', isOff: false, typed: '' });
</script>

<script lang="ts">
  import { words } from '../../words';
  import type { Sending } from '../../state/sending.svelte';
  import { may } from '../../state/session.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import Field from '../../components/Field.svelte';
  import type { Server } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import Wait from './Wait.svelte';

  /** `word` is what the user types to confirm. */
  let {
    servers,
    word,
    sending,
    draft = $bindable(),
  }: {
    servers: readonly Server[];
    word: string;
    sending: Sending;
    draft: ReturnType<typeof newDraft>;
  } = $props();

  const texts = words.failover;
  const sources = $derived([...new Map(servers.map(({ host }) => [host.id, host])).values()]);
</script>

{#each sources as host (host.id)}<Wait
    {host}
    servers={servers.filter((server) => server.host.id === host.id)}
  />{/each}
<p class="dim">{texts.macKept}</p>
<Field name="reason" label={texts.reason} hint={texts.reasonHint} {sending} bind:value={draft.reason} />
{#if may('vps.takeover.force') && sources.length === 1}<Checkbox
    label={texts.sourceIsOff(sources[0]?.name ?? '')}
    bind:checked={draft.isOff}
  />{/if}
{#if draft.isOff}<Remark tone="bad">{texts.sourceIsOffHelp}</Remark>{/if}
<Field name="typed" autocapitalize="off" label={words.ask.type(word)} {sending} bind:value={draft.typed} />
