<!-- The systems that are attacked most and have no name: each is named by typing it. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { EndpointCount } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { hosts } from '../../../state/cluster.svelte';
  import type { Names } from './names';

  interface Props {
    systems: readonly EndpointCount[];
    names: Names;
    /** The id of the `datalist` of known customers. */
    customers: string;
  }

  const { systems, names, customers }: Props = $props();

  const MAX_LENGTH = 100;
  const texts = words.endpoints;
  /**
   * A system that was named here stays in the list, so that the next field does not move while the
   * user types.
   */
  const { given } = $derived(names);
  const refused = $derived(hosts.writesRefused);

  async function save(
    event: SubmitEvent & { currentTarget: HTMLFormElement },
    address: string,
  ): Promise<void> {
    event.preventDefault();
    const form = event.currentTarget;
    const typed = new FormData(form);
    const name = String(typed.get('name') ?? '').trim();
    const customer = String(typed.get('customer') ?? '').trim();
    if (refused !== null || !name) return;
    if (!(await names.give({ network: address, name, customer: customer ?? '' }, null))) return;
    form.closest('li')?.nextElementSibling?.querySelector('input')?.focus();
  }
</script>

<ul>
  {#each systems as { endpoint, attacks } (endpoint)}
    {@const name = given.get(endpoint)}
    <li>
      <span class="mono address">{endpoint}</span>
      <a class="tabular count" href="/attacks?range=30d&q={encodeURIComponent(`to:${endpoint}`)}">
        {texts.attacks(attacks)}
      </a>
      {#if name === undefined}
        <form onsubmit={(event) => save(event, endpoint)}>
          <input
            class="field"
            name="name"
            required
            autocomplete="off"
            maxlength={MAX_LENGTH}
            aria-label={texts.nameOf(endpoint)}
            placeholder={texts.name}
          />
          <input
            class="field"
            name="customer"
            autocomplete="off"
            maxlength={MAX_LENGTH}
            list={customers}
            aria-label={texts.customerOf(endpoint)}
            placeholder={texts.customer}
          />
          <button
            type="submit"
            class="button"
            aria-label={texts.saveNamed(endpoint)}
            aria-disabled={refused !== null}
            title={refused}
          >
            {texts.save}
          </button>
        </form>
      {:else}
        <strong><bdi>{safeText(name)}</bdi></strong>
      {/if}
    </li>
  {/each}
</ul>

<style>
  li {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 6px 16px;
    min-height: 48px;
    padding-block: 6px;
    border-top: 1px solid var(--line);
  }

  .address {
    flex: 0 0 136px;
    font-weight: 600;
    overflow-wrap: anywhere;
  }

  .count {
    flex: 0 0 112px;
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }

  form {
    flex: 1 1 320px;
    display: flex;
    gap: 8px;
    max-width: 640px;
  }

  .field {
    flex: 1 1 0;
    min-width: 0;
  }
</style>
