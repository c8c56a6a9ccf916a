<!-- Which countries get through, and which addresses always do. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Geo, Settings } from './settings';
  import Carriers from './Carriers.svelte';
  import CountryPicker from './CountryPicker.svelte';
  import Database from './Database.svelte';
  import RadioGroup from '../../../components/RadioGroup.svelte';
  import Setting from './Setting.svelte';
  import { may } from '../../../state/session.svelte';

  const { geo, onchange }: { geo: Geo; onchange: (part: Partial<Settings>) => void } = $props();

  const { fields, about, policies } = words.firewall;

  type Choice = keyof typeof policies;
  const choice = $derived<Choice>(geo.enabled ? geo.policy : 'off');

  function choose(to: Choice): void {
    onchange({ geo: { ...geo, enabled: to !== 'off', policy: to === 'off' ? geo.policy : to } });
  }
</script>

<Setting name={fields.countries} about={about.countries}>
  <RadioGroup
    options={(['off', 'deny', 'allow'] as const).map((value) => ({ value, ...policies[value] }))}
    value={choice}
    onchange={choose}
  />
</Setting>

{#if geo.enabled}
  <CountryPicker
    countries={geo.countries}
    policy={geo.policy}
    onchange={(countries) => onchange({ geo: { ...geo, countries } })}
  />
{/if}

{#if may('sip.lists')}<Carriers />{/if}
<Database />
