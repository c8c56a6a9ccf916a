<!-- Countries, found by name or by the attacks that came from them. -->
<script lang="ts">
  import X from '@lucide/svelte/icons/x';
  import { words } from '../../../words';
  import type { Page } from '../../../lib/dto';
  import { Resource } from '../../../state/resource.svelte';
  import { COUNTRIES, countryName, findCountries } from './countries';
  import type { Geo } from './settings';
  import Setting from './Setting.svelte';

  interface Props {
    countries: string[];
    policy: Geo['policy'];
    onchange: (countries: string[]) => void;
  }

  const { countries, policy, onchange }: Props = $props();

  const SHOWN = 8;
  const id = $props.id();

  const stats = new Resource<Page<{ country: string | null; attacks: number }>>(() => '/stats/countries', {
    params: () => ({ per: 200 }),
  });
  $effect(() => stats.follow());

  let text = $state('');

  const attacks = $derived(new Map((stats.value?.items ?? []).map((item) => [item.country, item.attacks])));
  const busiest = $derived(
    COUNTRIES.toSorted((a, b) => (attacks.get(b.code) ?? 0) - (attacks.get(a.code) ?? 0)),
  );
  const found = $derived(text.trim() === '' ? busiest : findCountries(text));
  const shown = $derived(found.slice(0, SHOWN));
  const error = $derived(
    policy === 'allow' && countries.length === 0 ? words.firewall.right.countries : null,
  );

  function toggle(code: string): void {
    onchange(countries.includes(code) ? countries.filter((other) => other !== code) : [...countries, code]);
  }

  function key(event: KeyboardEvent): void {
    if (event.key !== 'Enter') return;
    event.preventDefault();
    const first = shown[0];
    if (text.trim() === '' || first === undefined) return;
    if (!countries.includes(first.code)) toggle(first.code);
    text = '';
  }
</script>

<Setting name={words.firewall.picker[policy].name} about={words.firewall.picker[policy].about} control={id}>
  <input
    {id}
    class="field"
    type="search"
    autocomplete="off"
    spellcheck="false"
    maxlength="60"
    placeholder={words.firewall.picker.hint}
    aria-describedby="{id}-about {id}-none"
    aria-invalid={error !== null}
    bind:value={text}
    onkeydown={key}
  />
  <p id="{id}-none" class="wrong" role="alert">{error ?? ''}</p>
  <p class="dim small" role="status">
    {text.trim() === '' ? words.firewall.picker.busiest : words.firewall.picker.found(found.length)}
  </p>
  <ul class="found">
    {#each shown as { code, name } (code)}
      {@const count = attacks.get(code) ?? 0}
      <li>
        <label>
          <input type="checkbox" checked={countries.includes(code)} onchange={() => toggle(code)} />
          <span>{name} <span class="dim small">{code}</span></span>
        </label>
        {#if count > 0}<a class="dim tabular" href="/attacks?q=country:{code}">
            {words.firewall.picker.attacks(count)}
          </a>{/if}
      </li>
    {/each}
  </ul>
  {#if countries.length > 0}
    <p class="chosen-title">{words.firewall.picker[policy].chosen}</p>
    <ul class="chosen">
      {#each countries as code (code)}
        <li>
          {countryName(code)}
          <button
            type="button"
            aria-label={words.firewall.remove(countryName(code))}
            onclick={() => toggle(code)}
          >
            <X size={14} strokeWidth={1.75} />
          </button>
        </li>
      {/each}
    </ul>
  {/if}
</Setting>

<style>
  .field,
  .found {
    max-width: 420px;
  }

  .small {
    margin-top: 6px;
  }

  .wrong {
    margin-top: 4px;
    color: var(--bad);
  }

  .wrong:empty {
    display: none;
  }

  .found li {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: 12px;
    min-height: 34px;
    border-bottom: 1px solid var(--line);
  }

  label {
    display: flex;
    flex: 1;
    align-items: center;
    gap: 10px;
    min-height: 34px;
    cursor: pointer;
  }

  label:hover {
    color: var(--accent);
  }

  input[type='checkbox'] {
    flex: none;
    width: 16px;
    height: 16px;
    margin: 0;
  }

  .chosen-title {
    margin-top: 14px;
    font-weight: 600;
  }

  .chosen {
    display: flex;
    flex-wrap: wrap;
    gap: 6px;
    margin-top: 6px;
  }

  .chosen li {
    display: flex;
    align-items: center;
    padding-inline-start: 8px;
    border: 1px solid var(--line-strong);
    border-radius: var(--round);
    background: var(--panel);
  }

  button {
    display: grid;
    place-items: center;
    width: 26px;
    height: 28px;
    padding: 0;
    border: 0;
    background: none;
    color: var(--dim);
  }

  button:hover {
    color: var(--bad);
  }
</style>
