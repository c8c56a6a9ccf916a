<!-- The users in the caller's customers. `?add=ROLE` opens the form for a new one. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import type { Page, User, UserRole, UserWritten } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { Listing } from '../../../state/listing.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import { may, sessions } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ListEnd from '../../../components/ListEnd.svelte';
  import Search from '../../../components/Search.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import PasswordLink from './PasswordLink.svelte';
  import UserForm from './UserForm.svelte';
  import { LoginMail } from './login-mail.svelte';
  import { customersOf, stateOf, draftOf } from './users';

  const texts = words.users;
  const accessTexts = words.access;
  /** The value of `add` that chooses no role: no role can have this name. */
  const ANY = '*';
  const list = new Listing<User>(() => '/users', { params: ['q', 'role', 'partition'] });
  const roles = new Resource<Page<UserRole>>(() => '/roles');
  const mail = new LoginMail();
  let invited = $state.raw<UserWritten | null>(null);

  $effect(() => list.follow());
  $effect(() => roles.follow());
  $effect(() => mail.follow());

  const adding = $derived(may('user.edit') && route.at === null ? route.params.get('add') : null);
  const choices = (all: string, names: string[] = []) => [
    { value: '', text: all },
    ...names.map((value) => ({ value, text: value })),
  ];

  async function added(done: UserWritten, byMail: boolean): Promise<void> {
    route.filter({ add: null });
    invited = done;
    toasts.show(done.user.id, accessTexts.added(safeText(done.user.email)));
    void sessions.refresh();
    if (!byMail) return;
    const { state, text } = await mail.send(done);
    // The dialog of the link shows the result, while it is open.
    if (done.link && invited === done) return;
    if (state === 'failed') toasts.complain('login-mail', text);
    else toasts.show('login-mail', text);
  }
</script>

<PageHeader
  title={words.titles.users}
  about={list.answer === null ? '' : accessTexts.users(list.answer.total)}
>
  {#if may('user.edit')}<ActionButton kind="main" onclick={() => route.filter({ add: ANY })}>
      <Plus size={16} strokeWidth={1.75} />{texts.add}
    </ActionButton>{/if}
</PageHeader>

<search class="filters">
  <Search hint={texts.searchHint} />
  <QuerySelect
    name="role"
    label={accessTexts.role}
    choices={choices(
      texts.allRoles,
      roles.value?.items.map(({ name }) => name),
    )}
  />
  <QuerySelect
    name="partition"
    label={accessTexts.customer}
    choices={choices(accessTexts.allCustomers, sessions.me?.partitions)}
  />
</search>

{#if list.answer?.items.length}
  <table class="rows" aria-label={words.titles.users}>
    <thead>
      <tr>
        <th>{texts.user}</th><th>{texts.status}</th><th>{accessTexts.role}</th><th>
          {words.titles.customers}
        </th>
        <th>{accessTexts.secondFactor}</th><th>{words.titles.tokens}</th><th>{texts.signedIn}</th>
      </tr>
    </thead>
    <tbody>
      {#each list.answer.items as user (user.id)}
        <tr>
          <th scope="row" class="first">
            <a href="/users/{user.id}">{safeText(user.email)}</a>
            <p class="dim small"><bdi>{safeText(user.name)}</bdi></p>
          </th>
          <td data-state={stateOf(user)}>{texts.states[stateOf(user)]}</td>
          <td data-label={accessTexts.role}>{user.role}</td>
          <td data-label={user.partitions.length > 0 ? words.titles.customers : undefined}>
            {customersOf(user)}
          </td>
          <td data-label={accessTexts.secondFactor} data-state={user.second_factor}>
            {accessTexts.factor[user.second_factor]}
          </td>
          <td data-label={words.titles.tokens} class="tabular">{user.tokens}</td>
          <td data-label={texts.signedIn}>
            {#if user.signed_in_at === null}{accessTexts.never}{:else}<Timestamp
                at={user.signed_in_at}
              />{/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/if}
<ListEnd {list}><p class="dim">{texts.none}</p></ListEnd>

{#if adding !== null}
  <UserForm
    id={null}
    start={draftOf({ role: adding === ANY ? '' : adding, partitions: route.params.getAll('partition') })}
    {mail}
    ondone={added}
    onclose={() => route.filter({ add: null })}
  />
{/if}
<PasswordLink written={invited} {mail} onclose={() => (invited = null)} />

<style>
  .first {
    overflow-wrap: anywhere;
  }

  td[data-state='suspended'],
  td[data-state='locked'] {
    color: var(--bad);
  }

  td[data-state='invited'] {
    color: var(--warn-text);
  }
</style>
