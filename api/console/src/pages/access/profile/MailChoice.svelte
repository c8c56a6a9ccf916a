<!-- The notifications that a user gets. A change is saved at once. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { User } from '../../../lib/dto';
  import { attempt } from '../../../state/attempt';
  import { hosts } from '../../../state/cluster.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { may, sessions } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import { isOfCustomer } from '../users/users';

  type Kind = 'alerts' | 'each_attack' | 'daily_summary';
  type Choice = Record<Kind, boolean>;

  const { user }: { user: User } = $props();

  const texts = words.access.mails;
  const OF_ATTACKS = ['each_attack', 'daily_summary'] as const;
  const isCustomer = $derived(isOfCustomer(user.partitions));
  const isOwn = $derived(user.id === sessions.me?.user?.id);
  const path = $derived(`${isOwn ? '/me' : `/users/${user.id}`}/notifications`);
  /** What the user may get depends on these. */
  const reach = $derived(JSON.stringify([user.email, user.status, user.role, user.partitions]));
  const stored = new Resource<components['schemas']['MailChoiceShown']>(() => path);
  /** The choice that is being saved. */
  let wanted = $state.raw<Choice | null>(null);
  /** Writes go one after the other, so that the last click wins. */
  let writes = Promise.resolve();

  $effect(() => {
    void reach;
    return stored.follow();
  });

  function choose(before: Choice, kind: Kind, checked: boolean): void {
    const choice = { ...before, [kind]: checked };
    const to = path;
    const { each_attack, daily_summary, alerts } = choice;
    // Until the user chooses, the role decides about alerts.
    const body = { each_attack, daily_summary, ...(kind === 'alerts' && { alerts }) };
    wanted = choice;
    writes = writes.then(async () => {
      if ((await attempt(to, () => api.write('PUT', to, body))) !== null) toasts.show(to, texts.saved);
      await stored.load();
      if (wanted === choice) wanted = null;
    });
  }
</script>

<Section title={words.titles.notifications}>
  <Loading resource={stored} />
  {#if stored.value !== null}
    {@const { may_choose, may_choose_alerts, cluster_sends } = stored.value}
    {@const choice = wanted ?? stored.value}
    {@const kinds = [...(may_choose_alerts ? (['alerts'] as const) : []), ...(may_choose ? OF_ATTACKS : [])]}
    {#if kinds.length > 0}
      <fieldset
        disabled={hosts.writesRefused !== null || !(isOwn || may('user.edit'))}
        title={hosts.writesRefused}
      >
        {#each kinds as kind (kind)}
          <div>
            <Checkbox
              label={kind === 'alerts' && isCustomer ? texts.ownAlerts : texts.kinds[kind]}
              bind:checked={() => choice[kind], (checked) => choose(choice, kind, checked)}
            />
            {#if !cluster_sends[kind]}<span class="dim small">{texts.notSent}</span>{/if}
          </div>
        {/each}
      </fieldset>
    {/if}
    <p class="dim">{may_choose ? '' : texts.mayNot} {texts.always}</p>
  {/if}
</Section>

<style>
  fieldset {
    margin-bottom: 6px;
  }

  div {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 0 12px;
  }
</style>
