<!-- The API tokens of one user. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { User } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { attempt } from '../../../state/attempt';
  import { questions } from '../../../state/questions.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import TokenForm from './TokenForm.svelte';
  import TokenTable from './TokenTable.svelte';
  import { tokensPath } from './paths';

  const { user, title, onchange }: { user: User; title: string; onchange?: () => void } = $props();

  const texts = words.tokens;
  /** Hosts report the use of tokens once a minute. */
  const EVERY_MS = 30_000;
  const list = new Resource<components['schemas']['ApiTokenList']>(() => tokensPath(user), {
    every: EVERY_MS,
  });
  let creating = $state(false);

  $effect(() => list.follow());

  const tokens = $derived(list.value);
  const full = $derived(tokens !== null && tokens.total >= tokens.limit ? texts.full(tokens.limit) : null);

  export const reload = () => list.load();

  function changed(): void {
    void reload();
    onchange?.();
  }

  async function revokeAll(): Promise<void> {
    if (
      !(await questions.ask({
        title: texts.revokeAll,
        text: texts.revokeAllHelp(safeText(user.email)),
        yes: texts.revokeAll,
        typed: user.email,
      }))
    )
      return;
    if ((await attempt(user.id, () => api.write('DELETE', tokensPath(user)))) !== null)
      toasts.show(user.id, texts.revokedAll);
    changed();
  }
</script>

<Section {title} about={tokens === null ? '' : (full ?? texts.used(tokens.total, tokens.limit))}>
  {#snippet actions()}
    <ActionButton refused={tokens?.total ? null : texts.none} onclick={revokeAll}>
      {texts.revokeAll}
    </ActionButton>
    <ActionButton
      kind="main"
      refused={user.status === 'suspended' ? texts.suspended : full}
      onclick={() => (creating = true)}
    >
      <Plus size={16} strokeWidth={1.75} />{texts.create}
    </ActionButton>
  {/snippet}
  <Loading resource={list} />
  <TokenTable tokens={tokens?.items ?? []} label={title} onchange={changed} />
  {#if tokens?.total === 0}<p class="dim">{texts.none}</p>{/if}
</Section>

{#if creating}<TokenForm {user} onchange={changed} onclose={() => (creating = false)} />{/if}
