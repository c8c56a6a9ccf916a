<!-- One user: the account, its API tokens, notifications and rights. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { instant } from '../../lib/countdown';
  import type { User, UserWritten } from '../../lib/dto';
  import { visible } from '../../lib/text';
  import { attempt } from '../../state/attempt';
  import { showsPast } from '../../state/past.svelte';
  import { questions } from '../../state/questions.svelte';
  import { Resource } from '../../state/resource.svelte';
  import { route } from '../../state/route.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import { toasts } from '../../state/toasts.svelte';
  import Act from '../../components/Act.svelte';
  import Facts from '../../components/Facts.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';
  import Explain from './Explain.svelte';
  import PasswordLink from './PasswordLink.svelte';
  import UserForm from './UserForm.svelte';
  import MailChoice from '../profile/MailChoice.svelte';
  import UserTokens from '../tokens/UserTokens.svelte';
  import { LoginMail } from './login-mail.svelte';
  import { customersOf, stateOf, draftOf } from './users';

  const say = words.users;
  const shared = words.access;
  const time = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });
  // The page has the same path as its document, and outlives a change of the path for a moment.
  const found = new Resource<User>(() => route.path);
  $effect(() => {
    if (route.path.startsWith('/users/')) return found.follow();
  });
  const mail = new LoginMail();
  $effect(() => mail.follow());

  let editing = $state(false);
  let linked = $state.raw<UserWritten | null>(null);

  const user = $derived(found.problem === null ? found.value : null);
  const email = $derived(visible(user?.email ?? ''));
  const path = $derived(`/users/${user?.id}`);
  const isOwn = $derived(user?.id === sessions.me?.user?.id);

  async function saved(): Promise<void> {
    editing = false;
    toasts.say(path, shared.saved(email));
    await Promise.all([found.load(), sessions.refresh()]);
  }

  async function setStatus(status: User['status']): Promise<void> {
    if (
      status === 'suspended' &&
      !(await questions.ask({ title: say.suspend, text: say.suspendMore(email), yes: say.suspend }))
    )
      return;
    if ((await attempt(path, () => api.write('PUT', path, { status }))) !== null) await saved();
  }

  async function resetFactor(): Promise<void> {
    if (!(await questions.ask({ title: say.reset, text: say.resetMore(email), yes: say.reset }))) return;
    if ((await attempt(path, () => api.write('DELETE', `${path}/totp`))) !== null) await saved();
  }

  async function makeLink(): Promise<void> {
    linked = await attempt(path, () => api.write<UserWritten>('POST', `${path}/password-link`));
  }

  async function remove(): Promise<void> {
    if (
      !(await questions.ask({
        title: shared.removeNamed(email),
        text: say.removeMore,
        yes: shared.remove,
        typed: email,
      }))
    )
      return;
    if ((await attempt(path, () => api.write('DELETE', path))) === null) return;
    toasts.say(path, shared.removed(email));
    route.go('/users');
  }
</script>

<Head title={email || say.user} about={visible(user?.name ?? '')}>
  {#if user !== null && may('user.edit')}
    <Act onclick={() => (editing = true)}>{shared.edit}</Act>
    {#if !isOwn}
      {@const isActive = user.status === 'active'}
      {#if isActive}<Act onclick={makeLink}>{say.newLink}</Act>{/if}
      {#if user.second_factor !== 'off'}<Act onclick={resetFactor}>{say.reset}</Act>{/if}
      <Act onclick={() => setStatus(isActive ? 'suspended' : 'active')}>
        {isActive ? say.suspend : say.activate}
      </Act>
      <Act onclick={remove}>{shared.remove}</Act>
    {/if}
  {/if}
</Head>

<Loading of={found} />
{#if user !== null}
  <Facts
    facts={[
      [say.status, say.states[stateOf(user)]],
      [shared.role, user.role],
      [words.titles.customers, customersOf(user)],
      [shared.secondFactor, shared.factor[user.second_factor]],
      [say.phone, user.phone],
      [say.fax, user.fax],
      [say.created, time.format(instant(user.created_at))],
      [say.signedIn, user.signed_in_at === null ? shared.never : time.format(instant(user.signed_in_at))],
    ]}
  />
  {#if may('audit.read')}<p><a href="/audit?user={encodeURIComponent(user.email)}">{say.audit}</a></p>{/if}
  {#if isOwn || may('token.admin')}<UserTokens {user} title={words.titles.tokens} />{/if}
  {#if !showsPast()}
    <MailChoice {user} />
    <Explain {user} />
  {/if}
  {#if editing}<UserForm
      id={user.id}
      start={draftOf(user)}
      {mail}
      ondone={saved}
      onclose={() => (editing = false)}
    />{/if}
{/if}
<PasswordLink written={linked} {mail} onclose={() => (linked = null)} />

<style>
  p {
    padding-top: 16px;
  }
</style>
