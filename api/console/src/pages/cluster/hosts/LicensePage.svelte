<script lang="ts">
  import { words } from '../../../words';
  import PageHeader from '../../../components/PageHeader.svelte';
  import License from './License.svelte';
</script>

<PageHeader title={words.titles.license} />
<License />
