<!-- The first run's step for the mail server. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import type { components } from '$openapi';
  import { words } from '../../words';
  import { visible } from '../../lib/text';
  import { Resource } from '../../state/resource.svelte';
  import Loading from '../../components/Loading.svelte';
  import Server from '../notifications/Server.svelte';
  import Need from './Need.svelte';

  const { buttons }: { buttons: Snippet<[boolean]> } = $props();

  const say = words.notifications;
  const mail = new Resource<components['schemas']['MailSettings']>(() => '/mail/server');
  $effect(() => mail.follow());
</script>

<p>{words.setup.mail.about}</p>
<Loading of={mail} />
{#if mail.value !== null}
  {@const { server } = mail.value}
  <Need name={say.parts.server} isDone={server !== null}>
    <p class="dim">
      {#if server === null}{say.noServer}{:else}{say.through(visible(server.host))}
        <a href="/settings/notifications?part=reports">{words.setup.mail.recipients}</a>{/if}
    </p>
  </Need>
  <Server {server} reload={() => mail.load()} />
{/if}
{@render buttons(Boolean(mail.value?.server))}
