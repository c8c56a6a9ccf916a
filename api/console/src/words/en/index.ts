/** All texts of the console, as English has them. Another language has the same files with the same members. */

import type { access } from './access';
import type { attackLog } from './attack-log';
import type { audit } from './audit';
import type { common } from './common';
import type { dashboard } from './dashboard';
import type { endpoints } from './endpoints';
import type { events } from './events';
import type { feeds } from './feeds';
import type { firewall } from './firewall';
import type { health } from './health';
import type { hosts } from './hosts';
import type { ip } from './ip';
import type { lists } from './lists';
import type { notifications } from './notifications';
import type { partitions } from './partitions';
import type { profile } from './profile';
import type { roles } from './roles';
import type { sessions } from './sessions';
import type { setup } from './setup';
import type { signIn } from './sign-in';
import type { tokens } from './tokens';
import type { users } from './users';

export type Words = typeof common & {
  dashboard: typeof dashboard;
  attackLog: typeof attackLog;
  lists: typeof lists;
  ip: typeof ip;
  firewall: typeof firewall;
  endpoints: typeof endpoints;
  hosts: typeof hosts;
  health: typeof health;
  events: typeof events;
  feeds: typeof feeds;
  notifications: typeof notifications;
  sessions: typeof sessions;
  setup: typeof setup;
  access: typeof access;
  audit: typeof audit;
  partitions: typeof partitions;
  profile: typeof profile;
  roles: typeof roles;
  signIn: typeof signIn;
  tokens: typeof tokens;
  users: typeof users;
};
