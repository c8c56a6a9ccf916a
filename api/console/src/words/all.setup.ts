/** For unit tests: the texts of every page, as if each were open. */

import { loadWords, type Part } from './index';

const PARTS: readonly Part[] = [
  'alerts',
  'attack-log',
  'calls',
  'compute',
  'endpoints',
  'events',
  'failover',
  'feeds',
  'firewall',
  'health',
  'hosts',
  'ip',
  'jobs',
  'limits',
  'lists',
  'outages',
  'overview',
  'customers',
  'readiness',
  'repositories',
  'safety',
  'service',
  'setup',
  'sites',
  'storage',
  'tasks',
  'servers',
];
await loadWords(PARTS);
