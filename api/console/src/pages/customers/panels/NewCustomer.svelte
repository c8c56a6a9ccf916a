<!-- Creates a customer with a first user, a telephone system and quotas, in one form. -->
<script lang="ts">
  import { words } from '../../../words';
  import { getAll } from '../../../lib/all';
  import * as api from '../../../lib/api';
  import { Polled } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import { may, sessions } from '../../../state/session.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { DefaultsEffect, Image, Network, CustomerAdded, Templates } from '../../compute/dto';
  import { bytes, given, refuse } from '../../compute/fields';
  import Missing from '../../compute/Missing.svelte';
  import { aboutTemplate } from '../../compute/readiness';
  import Remark from '../../compute/Remark.svelte';
  import { announceTask, announceDone } from '../../compute/writes';
  import { summary } from '../../failover/safety/settings';
  import Handover from './Handover.svelte';
  import { readCpus } from '../../servers/cpus';
  import { AMOUNTS, isSize, readQuota, type TypedQuotas } from '../quotas';

  const { onclose }: { onclose: () => void } = $props();

  const texts = words.customers;
  const computeTexts = words.compute;
  const firstServerTexts = words.readiness.firstServer;
  const sending = new Sending();
  const hasServers = may('vps.read') && may('vps.edit');
  const templates = new Polled<Templates>(() => (hasServers ? '/templates' : null), { idleMs: 60_000 });
  const networks = new Polled<Network[]>(() => (hasServers ? '/networks' : null), {
    fetch: getAll,
    idleMs: 60_000,
  });
  const images = new Polled<Image[]>(() => (hasServers ? '/images' : null), {
    fetch: getAll,
    idleMs: 60_000,
  });
  const cluster = new Polled<DefaultsEffect>(
    () => (hasServers && may('host.read') ? '/readiness/defaults' : null),
    { idleMs: 60_000 },
  );
  $effect(() => cluster.follow());
  $effect(() => templates.follow());
  $effect(() => images.follow());
  $effect(() => networks.follow());

  const draft = $state({ name: '', contact: '', email: '', template: '', network: '', jobs: true });
  const sizes = $state({ memory: '', cpus: '', disk: '' });
  const typed = $state(Object.fromEntries(AMOUNTS.map((amount) => [amount, ''])) as TypedQuotas);
  let added = $state.raw<CustomerAdded | null>(null);
  let isUnfolded = $state(false);

  const offered = $derived((templates.value?.items ?? []).filter(({ engine }) => engine === 'lxc'));
  const template = $derived(offered.find(({ name }) => name === draft.template));
  const ownImages = $derived((images.value ?? []).filter(({ iso }) => !iso));
  const image = $derived(ownImages.find(({ name }) => `image ${name}` === draft.template));
  const lack = $derived(templates.value?.missing ?? template?.missing);
  const jobsHint = $derived.by(() => {
    const defaults = cluster.value?.defaults;
    if (!draft.jobs) return texts.withoutJobs;
    if (defaults === undefined) return '';
    return texts.asDefaults(summary(defaults));
  });
  const shareable = $derived(
    (networks.value ?? []).filter(({ partition: customer }) => customer === 'system'),
  );
  $effect(() => {
    if (!shareable.some(({ name }) => name === draft.network)) draft.network = shareable[0]?.name ?? '';
  });
  $effect(() => {
    if (AMOUNTS.some((amount) => sending.isWrong(amount))) isUnfolded = true;
  });

  const server = () => ({
    template: template?.name,
    image: image?.name,
    network: given(draft.network),
    jobs: draft.jobs,
    ...(given(sizes.memory) && { memory_bytes: bytes('server.memory', sizes.memory) }),
    cpus: (readCpus(sizes.cpus, 'lxc') ?? refuse('server.cpus', texts.notCpus(sizes.cpus))) || undefined,
    ...(given(sizes.disk) && { disk_bytes: bytes('server.disk_bytes', sizes.disk) }),
  });

  function request() {
    const quotas = AMOUNTS.filter((amount) => given(typed[amount])).map((amount) => [
      amount,
      readQuota(amount, typed[amount].trim(), refuse),
    ]);
    return {
      name: draft.name.trim(),
      // A display name is sent only if the host would not keep the name as it is.
      ...(/[^a-z\d-]/.test(draft.name.trim()) && { display_name: draft.name.trim() }),
      contact: given(draft.contact),
      ...(quotas.length > 0 && { quota: Object.fromEntries(quotas) }),
      ...(given(draft.email) && { admin: { email: draft.email.trim() } }),
      ...((template ?? image) && { server: server() }),
    };
  }

  async function send(): Promise<void> {
    const answer = await sending.run(() => api.write<CustomerAdded>('POST', '/partitions', request()));
    if (answer === null) return;
    // Forms take their list of customers from the session.
    await sessions.refresh();
    announceDone(answer.name, computeTexts.added(answer.name));
    if (answer.server !== null) announceTask(texts.systemOf(answer.name), 'create', answer.server);
    if (answer.admin === null && answer.server === null) onclose();
    else added = answer;
  }
</script>

{#if added !== null}
  <Handover {added} {onclose} />
{:else}
  <DialogForm
    title={texts.add}
    submit={computeTexts.add}
    refused={template && lack ? words.servers.notReady : null}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={send}
    {onclose}
  >
    <Field name="name" label={computeTexts.name} hint={texts.nameHint} {sending} bind:value={draft.name} />
    <Field
      name="contact"
      label={texts.contact}
      hint={texts.contactHint}
      {sending}
      bind:value={draft.contact}
    />
    {#if may('user.edit')}<Field
        name="admin.email"
        inputmode="email"
        autocapitalize="off"
        label={texts.firstUser}
        hint={texts.firstUserHint}
        {sending}
        bind:value={draft.email}
      />{/if}
    {#if offered.length > 0}
      <Select label={texts.firstServer} hint={aboutTemplate(template)} bind:value={draft.template}>
        <option value="">{texts.noServer}</option>
        {#each offered as { name, missing } (name)}<option value={name}>
            {missing === null ? name : words.readiness.notReady(name)}
          </option>{/each}
        {#each ownImages as { id, name } (id)}<option value="image {name}">
            {firstServerTexts.image(name)}
          </option>{/each}
      </Select>
    {/if}
    {#if template ?? image}
      <details open={image !== undefined}>
        <summary>{firstServerTexts.sizes}</summary>
        <div class="fields">
          <Field
            name="server.memory"
            label={firstServerTexts.serverMemory}
            placeholder="512M"
            {sending}
            bind:value={sizes.memory}
          />
          <Field
            name="server.cpus"
            inputmode="decimal"
            label={firstServerTexts.serverCpus}
            placeholder={texts.default}
            {sending}
            bind:value={sizes.cpus}
          />
          <Field
            name="server.disk_bytes"
            label={firstServerTexts.serverDisk}
            placeholder={texts.default}
            {sending}
            bind:value={sizes.disk}
          />
        </div>
      </details>
      {#if shareable.length > 0}
        <Select label={computeTexts.network} hint={texts.networkHint} bind:value={draft.network}>
          {#each shareable as { name, range } (name)}<option value={name}>{name} - {range}</option>{/each}
        </Select>
      {:else if networks.value !== null}<Remark>
          {computeTexts.noNetwork} <a href="/networks">{words.titles.networks}</a>
        </Remark>{/if}
      <div>
        <Checkbox label={texts.withJobs} bind:checked={draft.jobs} />
        <p class="dim small hint">{jobsHint}</p>
      </div>
      {#if lack}<Missing {lack} about={words.servers.notReady} />{/if}
    {/if}
    <details bind:open={isUnfolded}>
      <summary>{texts.quotas}</summary>
      <div class="fields">
        {#each AMOUNTS as amount (amount)}
          <Field
            name={amount}
            inputmode={isSize(amount) ? 'text' : 'decimal'}
            label={texts.amounts[amount]}
            placeholder={texts.default}
            {sending}
            bind:value={typed[amount]}
          />
        {/each}
      </div>
    </details>
  </DialogForm>
{/if}

<style>
  .hint {
    padding-inline-start: 24px;
  }

  .fields {
    display: grid;
    grid-template-columns: repeat(2, minmax(0, 1fr));
    gap: 12px;
    margin-top: 12px;
  }
</style>
