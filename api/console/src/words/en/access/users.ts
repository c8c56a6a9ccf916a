import type { components } from '$openapi';

type Step = components['schemas']['AccessStep'];

export const users = {
  add: 'Add a user',
  searchHint: 'Name or e-mail',
  allRoles: 'All roles',
  none: 'There are no users yet. Give each colleague an account, and the audit log names who did what.',
  user: 'User',
  status: 'Status',
  states: {
    active: 'active',
    suspended: 'suspended',
    invited: 'invited',
  },
  signedIn: 'Last sign-in',
  created: 'Added',
  tabs: { general: 'General', notifications: 'Notifications' },
  firstName: 'First name',
  lastName: 'Last name',
  phone: 'Phone',
  fax: 'Fax',
  choose: 'Choose…',
  emailEmpty: 'Enter an e-mail address, such as ana@example.com.',
  roleEmpty: 'Choose a role.',
  customerEmpty: 'Choose at least one customer, or system.',
  systemHint: 'Hosts and protection are in system.',
  globalHint: 'None chosen: all customers.',
  administratorHint: 'An administrator has every right for all customers.',
  byLink: 'Invite with a link',
  byPassword: 'Set a password now',
  firstSignIn: 'First sign-in',
  link: (email: string) => `Link for ${email}`,
  linkHelp: (time: string) =>
    `Send it to the user, who sets a password with it. It works once, until ${time}.`,
  newLink: 'New password link',
  mail: {
    wanted: 'Send e-mail with log-in details',
    noPassword: 'The mail does not contain the password.',
    send: 'Send it by e-mail',
    queued: (email: string) => `A mail to ${email} is queued.`,
    failed: (reason: string) => `The log-in details were not mailed: ${reason}`,
  },
  suspend: 'Suspend',
  suspendHelp: (email: string) =>
    `All sessions and API tokens of ${email} end at once. You can activate the account again later.`,
  activate: 'Activate',
  removeHelp:
    'The account, its sessions, API tokens and second factor are removed for good. Its audit records stay.',
  reset: 'Reset the second factor',
  resetHelp: (email: string) =>
    `${email} can then sign in with the password alone. Make sure that the request came from this person.`,
  audit: 'What this user did',
  explain: 'May this user do it, and why?',
  action: 'Action',
  allowed: 'Allowed',
  denied: 'Not allowed',
  yes: 'yes',
  no: 'no',
  /**
   * The steps of the decision, by code. Any other shows the host's own sentence, which is English.
   */
  steps: {} as Partial<Record<Step['code'], (values: Step['values']) => string>>,
};
