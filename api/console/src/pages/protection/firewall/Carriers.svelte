<!--
  Edits the allowlist within the page of countries, since its addresses get through from every
  country.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { addresses } from '../../../state/addresses.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { isNetwork } from './network';
  import Setting from './Setting.svelte';

  const texts = words.firewall.carriers;
  const id = $props.id();

  let network = $state('');
  let error = $state<string | null>(null);
  let busy = false;

  async function allow(): Promise<void> {
    const wanted = network.trim();
    if (busy || hosts.writesRefused !== null) return;
    error = isNetwork(wanted) ? null : texts.wrong;
    if (error !== null) return;
    busy = true;
    if (await addresses.list('allow', wanted, texts.note)) network = '';
    busy = false;
  }

  function key(event: KeyboardEvent): void {
    if (event.key !== 'Enter') return;
    event.preventDefault();
    void allow();
  }
</script>

<Setting name={texts.name} about={texts.about} {error} control={id}>
  <div class="add">
    <!--
      This field is no setting, so an invalid address here must not keep the settings from being
      saved.
    -->
    <input
      {id}
      class="field mono apart"
      autocomplete="off"
      autocapitalize="off"
      spellcheck="false"
      maxlength="49"
      placeholder="203.0.113.0/24"
      aria-describedby="{id}-about {id}-wrong"
      aria-invalid={error !== null}
      bind:value={network}
      oninput={() => (error = null)}
      onkeydown={key}
    />
    <button
      type="button"
      class="button"
      aria-disabled={hosts.writesRefused !== null}
      title={hosts.writesRefused}
      onclick={allow}
    >
      {words.addressMenu.allow}
    </button>
  </div>
  <p class="dim"><a href="/allow">{texts.open}</a> {texts.kept}</p>
</Setting>

<style>
  .add {
    display: flex;
    gap: 8px;
    max-width: 420px;
    margin-bottom: 6px;
  }
</style>
