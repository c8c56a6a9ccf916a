import { many } from '../counts';

export const profile = {
  current: 'Current password',
  change: 'Change the password',
  changeHelp: 'A new password ends your other sessions.',
  changed: 'Your password is changed.',
  required: 'Your role requires a second factor. Set it up to use the console.',
  factor: {
    off: 'Off. With a second factor, a stolen password is not enough to sign in.',
    on: 'On. Signing in asks for a code from your authenticator app.',
    locked: 'Locked after too many wrong codes. Sign in with a recovery code.',
  },
  codesLeft: (n: number) => `${many(n, 'recovery code is', 'recovery codes are')} left.`,
  setUp: 'Set up the second factor',
  scan: (email: string) => `Scan this with an authenticator app. It appears there as ${email}.`,
  qr: 'QR code for the authenticator app',
  key: 'Or type this key:',
  code: 'Six digits from the app',
  turnOn: 'Turn on',
  turnOff: 'Turn off',
  turnOffTitle: 'Turn the second factor off',
  turnOffHelp: 'Your recovery codes stop working, too.',
  codes: 'Your recovery codes',
  codesHelp: 'Each signs you in once without the app. Keep them apart from your phone.',
  rights: 'What you may do',
  noRights: 'You may manage your own account and API tokens.',
  outside: 'All of this applies only to your own telephone systems.',
};
