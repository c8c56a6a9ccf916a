<!--
  Mail and the webhook. Forms stay on the page while another part is shown, so they keep what was
  typed.
-->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../words';
  import type { Notifications } from '../../lib/dto';
  import { safeText } from '../../lib/text';
  import { Resource } from '../../state/resource.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import Loading from '../../components/Loading.svelte';
  import Tabs from '../../components/Tabs.svelte';
  import Outbox from './Outbox.svelte';
  import Preview from './Preview.svelte';
  import Reports from './Reports.svelte';
  import Server from './Server.svelte';
  import Webhook from './Webhook.svelte';

  const texts = words.notifications;
  const PARTS = ['server', 'reports', 'webhook', 'preview', 'outbox'] as const;
  const mail = new Resource<components['schemas']['MailSettings']>(() => '/mail/server');
  const settings = new Resource<Notifications>(() => '/notifications');

  $effect(() => mail.follow());
  $effect(() => settings.follow());

  const parts = $derived(PARTS.filter((name) => name !== 'outbox' || may('log.read')));
  const part = $derived(parts.find((name) => name === route.params.get('part')) ?? 'server');
  const tabs = $derived(
    parts.map((name) => ({
      text: texts.parts[name],
      href: route.with({ part: name === 'server' ? null : name, mail: null, open: null }),
      current: name === part,
    })),
  );
  const about = $derived.by(() => {
    if (mail.value === null) return '';
    const { server } = mail.value;
    return server === null
      ? texts.noServer
      : `${texts.through(safeText(server.host))} ${settings.value?.enabled === false ? texts.off : ''}`;
  });
</script>

<PageHeader title={words.titles.notifications} {about} />
<Tabs label={words.titles.notifications} {tabs} />

<Loading resource={mail.value === null || mail.problem !== null ? mail : settings} />
{#if mail.value !== null && settings.value !== null}
  <div hidden={part !== 'server'}><Server server={mail.value.server} reload={() => mail.load()} /></div>
  <div hidden={part !== 'reports'}><Reports settings={settings.value} reload={() => settings.load()} /></div>
  <div hidden={part !== 'webhook'}><Webhook settings={settings.value} reload={() => settings.load()} /></div>
  {#if part === 'preview'}<Preview hasServer={mail.value.server !== null} />{/if}
  {#if part === 'outbox'}<Outbox />{/if}
{/if}
