<!-- API tokens: what each may do, when it was made and used. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { instant } from '../../../lib/countdown';
  import type { ApiToken } from '../../../lib/dto';
  import { fullTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { attempt } from '../../../state/attempt';
  import { questions } from '../../../state/questions.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { tokenPath } from './paths';

  const {
    tokens,
    label,
    withOwner = false,
    onchange,
  }: { tokens: ApiToken[]; label: string; withOwner?: boolean; onchange: () => void } = $props();

  const texts = words.tokens;
  const day = new Intl.DateTimeFormat(words.locale, { dateStyle: 'medium' });

  async function revoke({ id, name, user }: ApiToken): Promise<void> {
    if (
      !(await questions.ask({
        title: texts.revokeNamed(safeText(name)),
        text: texts.revokeHelp,
        yes: texts.revoke,
      }))
    )
      return;
    if ((await attempt(id, () => api.write('DELETE', tokenPath(user, id)))) !== null)
      toasts.show(id, texts.revoked(safeText(name)));
    onchange();
  }
</script>

{#if tokens.length > 0}
  <table class="rows" aria-label={label}>
    <thead>
      <tr>
        <th>{words.access.name}</th>
        {#if withOwner}<th>{texts.owner}</th>{/if}
        <th>{texts.rights}</th><th>{texts.created}</th><th title={texts.lastUsedTitle}>
          {texts.lastUsed}
        </th><th>
          {texts.expires}
        </th>
        <th><span class="unseen">{words.blocks.actions}</span></th>
      </tr>
    </thead>
    <tbody>
      {#each tokens as token (token.id)}
        {@const { last_used: used, expires_at: until } = token}
        <tr>
          <th scope="row" class="wide">
            <bdi>{safeText(token.name)}</bdi>
            <p class="mono dim small">plsd_{token.id}</p>
          </th>
          {#if withOwner}<td class="wide">{safeText(token.user)}</td>{/if}
          <td class="wide">
            {token.read_only ? texts.readOnly : texts.allRights}
            {#if token.partitions.length > 0}<p class="dim small">
                {texts.onlyIn(token.partitions.join(', '))}
              </p>{/if}
            {#if token.networks.length > 0}<p class="dim small">
                {texts.onlyFrom(token.networks.join(', '))}
              </p>{/if}
          </td>
          <td data-label={texts.created}><Timestamp at={token.created_at} /></td>
          <td data-label={texts.lastUsed}>
            {#if used === null}{words.access.never}{:else}<Timestamp at={used.at} />
              <p class="dim small">{used.address} {safeText(used.client)}</p>{/if}
          </td>
          <td class="first" data-label={texts.expires}>
            {#if until === null}{words.access.never}{:else}<time datetime={until} title={fullTime(until)}>
                {day.format(instant(until))}
              </time>{/if}
          </td>
          <td class="act">
            <ActionButton
              kind="small"
              label={texts.revokeNamed(safeText(token.name))}
              onclick={() => revoke(token)}
            >
              {texts.revoke}
            </ActionButton>
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/if}

<style>
  .wide {
    overflow-wrap: anywhere;
  }

  bdi {
    font-weight: 600;
  }
</style>
