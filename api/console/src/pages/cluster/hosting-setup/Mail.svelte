<!-- The first run's step for mail. It is done when alerts reach a person. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { Readiness } from '../../compute/dto';
  import Server from '../../mail/Server.svelte';
  import Requirement from './Requirement.svelte';
  import Recipients from './Recipients.svelte';

  const { buttons }: { buttons: Snippet<[boolean]> } = $props();

  const texts = words.notifications;
  const mailTexts = words.setup.mail;
  const mail = new Resource<components['schemas']['MailSettings']>(() => '/mail/server');
  const readiness = new Polled<Readiness>(() => '/readiness', { idleMs: 2000 });
  $effect(() => mail.follow());
  $effect(() => readiness.follow());

  const alerts = $derived(readiness.value?.alerts);
</script>

<p>{mailTexts.about}</p>
<Loading resource={mail.value === null ? mail : readiness} />
{#if mail.value !== null && alerts !== undefined}
  {@const { server } = mail.value}
  {@const { addresses, mail_accepted_at: acceptedAt } = alerts}
  {#if alerts.has_webhook}<p class="dim">{mailTexts.hasWebhook}</p>{/if}
  <Requirement name={texts.recipients} isDone={addresses.length > 0}>
    {#if addresses.length > 0}<p class="dim">{mailTexts.getAlerts(addresses.map(safeText).join(', '))}</p>
    {:else}<p class="dim">{mailTexts.noRecipient}</p>
      <Recipients />{/if}
  </Requirement>
  <Requirement name={texts.parts.server} isDone={server !== null}>
    <p class="dim">{server === null ? texts.noServer : texts.through(safeText(server.host))}</p>
  </Requirement>
  <Server {server} reload={() => mail.load()} />
  <Requirement name={mailTexts.proof} isDone={server !== null && acceptedAt !== null}>
    <p class="dim">
      {server === null || acceptedAt === null
        ? mailTexts.unproven
        : mailTexts.accepted(shortTime(acceptedAt, clock.now))}
    </p>
  </Requirement>
{/if}
{@render buttons(alerts?.ok ?? false)}
