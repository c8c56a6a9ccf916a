<!-- One user: the account, its API tokens, notifications and rights. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { instant } from '../../../lib/countdown';
  import type { User, UserWritten } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { attempt } from '../../../state/attempt';
  import { showsPast } from '../../../state/past.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import { may, sessions } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Facts from '../../../components/Facts.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Explain from './Explain.svelte';
  import PasswordLink from './PasswordLink.svelte';
  import UserForm from './UserForm.svelte';
  import MailChoice from '../profile/MailChoice.svelte';
  import UserTokens from '../tokens/UserTokens.svelte';
  import { LoginMail } from './login-mail.svelte';
  import { customersOf, stateOf, draftOf } from './users';

  const texts = words.users;
  const accessTexts = words.access;
  const time = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });
  // The page has the same path as its document, and stays mounted for a moment after the path
  // changes.
  const found = new Resource<User>(() => route.path);
  $effect(() => {
    if (route.path.startsWith('/users/')) return found.follow();
  });
  const mail = new LoginMail();
  $effect(() => mail.follow());

  let editing = $state(false);
  let linked = $state.raw<UserWritten | null>(null);

  const user = $derived(found.problem === null ? found.value : null);
  const email = $derived(safeText(user?.email ?? ''));
  const path = $derived(`/users/${user?.id}`);
  const isOwn = $derived(user?.id === sessions.me?.user?.id);

  async function saved(): Promise<void> {
    editing = false;
    toasts.show(path, accessTexts.saved(email));
    await Promise.all([found.load(), sessions.refresh()]);
  }

  async function setStatus(status: User['status']): Promise<void> {
    if (
      status === 'suspended' &&
      !(await questions.ask({ title: texts.suspend, text: texts.suspendHelp(email), yes: texts.suspend }))
    )
      return;
    if ((await attempt(path, () => api.write('PUT', path, { status }))) !== null) await saved();
  }

  async function resetFactor(): Promise<void> {
    if (!(await questions.ask({ title: texts.reset, text: texts.resetHelp(email), yes: texts.reset })))
      return;
    if ((await attempt(path, () => api.write('DELETE', `${path}/totp`))) !== null) await saved();
  }

  async function makeLink(): Promise<void> {
    linked = await attempt(path, () => api.write<UserWritten>('POST', `${path}/password-link`));
  }

  async function remove(): Promise<void> {
    if (
      !(await questions.ask({
        title: accessTexts.removeNamed(email),
        text: texts.removeHelp,
        yes: accessTexts.remove,
        typed: email,
      }))
    )
      return;
    if ((await attempt(path, () => api.write('DELETE', path))) === null) return;
    toasts.show(path, accessTexts.removed(email));
    route.go('/users');
  }
</script>

<PageHeader title={email || texts.user} about={safeText(user?.name ?? '')}>
  {#if user !== null && may('user.edit')}
    <ActionButton onclick={() => (editing = true)}>{accessTexts.edit}</ActionButton>
    {#if !isOwn}
      {@const isActive = user.status === 'active'}
      {#if isActive}<ActionButton onclick={makeLink}>{texts.newLink}</ActionButton>{/if}
      {#if user.second_factor !== 'off'}<ActionButton onclick={resetFactor}>{texts.reset}</ActionButton>{/if}
      <ActionButton onclick={() => setStatus(isActive ? 'suspended' : 'active')}>
        {isActive ? texts.suspend : texts.activate}
      </ActionButton>
      <ActionButton onclick={remove}>{accessTexts.remove}</ActionButton>
    {/if}
  {/if}
</PageHeader>

<Loading resource={found} />
{#if user !== null}
  <Facts
    facts={[
      [texts.status, texts.states[stateOf(user)]],
      [accessTexts.role, user.role],
      [words.titles.customers, customersOf(user)],
      [accessTexts.secondFactor, accessTexts.factor[user.second_factor]],
      [texts.phone, user.phone],
      [texts.fax, user.fax],
      [texts.created, time.format(instant(user.created_at))],
      [
        texts.signedIn,
        user.signed_in_at === null ? accessTexts.never : time.format(instant(user.signed_in_at)),
      ],
    ]}
  />
  {#if may('audit.read')}<p><a href="/audit?user={encodeURIComponent(user.email)}">{texts.audit}</a></p>{/if}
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
