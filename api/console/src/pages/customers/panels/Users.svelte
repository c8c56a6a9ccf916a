<!-- The users of one customer. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Page, User } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { Polled } from '../../../state/polled.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { mayAct } from '../../compute/writes';

  const { customer }: { customer: string } = $props();

  const SHOWN = 10;
  const texts = words.customers;
  const accessTexts = words.access;
  const users = new Polled<Page<User>>(() => `/users?partition=${customer}&per=${SHOWN}`, {
    idleMs: 30_000,
  });
  $effect(() => users.follow());
</script>

<Section title={words.titles.users}>
  {#snippet actions()}{#if mayAct('user.edit')}<a
        class="button small"
        href="/users?partition={customer}&add=*"
      >
        {texts.invite}
      </a>{/if}{/snippet}
  <Loading resource={users} />
  {#if users.value?.total === 0}
    <EmptyState text={texts.noUsers} />
  {:else if users.value !== null}
    <table class="rows" aria-label={words.titles.users}>
      <thead><tr><th>{accessTexts.email}</th><th>{accessTexts.role}</th><th>{texts.signedIn}</th></tr></thead>
      <tbody>
        {#each users.value.items as { id, email, role, signed_in_at: at } (id)}
          <tr>
            <th scope="row" class="first"><a href="/users/{id}">{safeText(email)}</a></th>
            <td>{role}</td>
            <td data-label={texts.signedIn}>
              {#if at === null}{accessTexts.never}{:else}<Timestamp {at} />{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    {#if users.value.total > SHOWN}<p>
        <a href="/users?partition={customer}">{accessTexts.users(users.value.total)}</a>
      </p>{/if}
  {/if}
</Section>
