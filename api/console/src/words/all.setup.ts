/** For unit tests: the texts of every page, as if each were open. */

import { loadWords, type Part } from './index';

const PARTS: readonly Part[] = ['attack-log', 'attention', 'compute', 'endpoints', 'events', 'feeds', 'firewall', 'health', 'hosts', 'ip', 'limits', 'lists', 'partitions', 'setup', 'vps'];
await loadWords(PARTS);
