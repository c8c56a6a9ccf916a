<script lang="ts">
  import { words } from '../../words';
  import Head from '../../components/Head.svelte';
  import License from './License.svelte';
</script>

<Head title={words.titles.license} />
<License />
