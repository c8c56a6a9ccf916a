<!-- The body that the webhook gets, and a test of it. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Notifications } from '../../lib/dto';
  import { visible } from '../../lib/text';
  import { Resource } from '../../state/resource.svelte';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Loading from '../../components/Loading.svelte';
  import Options from '../../components/Options.svelte';
  import Setting from '../firewall/Setting.svelte';
  import Form from './Form.svelte';
  import Group from './Group.svelte';
  import Outcome from './Outcome.svelte';
  import { Edits } from './edits.svelte';
  import { Test } from './test.svelte';

  const { settings, reload }: { settings: Notifications; reload: () => Promise<void> } = $props();

  const say = words.notifications;
  const options = (['json', 'slack', 'discord'] as const).map((value) => ({ value, ...say.forms[value] }));
  const firewall = new Resource<components['schemas']['FirewallSettings']>(() => '/settings/firewall', {
    changedBy: ({ kind }) => kind === 'settings',
  });
  const edits = new Edits(
    () => ({ webhook_form: settings.webhook_form }),
    () => reload(),
  );
  const test = new Test('/webhook/test');

  $effect(() => firewall.follow());

  const url = $derived(firewall.value?.webhook);
  const refused = $derived(url === '' ? say.noUrl : edits.isChanged ? say.saveFormFirst : null);
</script>

<Group name={say.url} about={say.urlMore}>
  <Loading of={firewall} />
  <p>
    {#if url}<span class="mono">{visible(url)}</span>{:else if url === ''}{say.noUrl}{/if}<br />
    <a href="/settings/firewall">{say.changeUrl}</a>
  </p>
</Group>
<Form
  name={say.parts.webhook}
  needs="settings.edit"
  {edits}
  onsubmit={() => edits.save(() => api.write('PUT', '/notifications', edits.changed))}
>
  <Setting name={say.form} about={say.formMore} wrong={edits.about('webhook_form')}>
    <Options
      {options}
      value={edits.fields.webhook_form}
      onchange={(form) => (edits.fields.webhook_form = form)}
    />
  </Setting>
</Form>
{#if may('settings.edit')}
  <Group name={say.test} about={say.webhookTestMore}>
    <p><Act {refused} onclick={() => test.send()}>{say.sendWebhookTest}</Act></p>
    {#if refused !== null}<p class="dim small">{refused}</p>{/if}
  </Group>
  <Outcome {test} accepted={say.webhookAccepted} />
{/if}

<style>
  p {
    overflow-wrap: anywhere;
  }

  a {
    display: inline-block;
    padding-block: 4px;
  }
</style>
