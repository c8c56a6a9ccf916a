import { expect, test } from 'vitest';
import { kindOf, locationOf, variablesOf } from './repository';

test('an address may lack the prefix of its kind, but not have that of another', () => {
  expect([' https://s3.example.com/b', 's3:s3.example.com/b'].map((text) => locationOf('s3', text))).toEqual([
    's3:https://s3.example.com/b',
    's3:s3.example.com/b',
  ]);
  expect(() => locationOf('folder', 'backups')).toThrow(
    '“backups” is not an address such as /mnt/backups/palisade.',
  );
  expect(() => locationOf('s3', 'rest:https://ada:secret@example.com/x')).toThrow(
    '“…@example.com/x” is not an address',
  );
  expect(['/srv', 'sftp:a@b:/c', 'rest:http://a/b'].map(kindOf)).toEqual(['folder', 'sftp', 'rest']);
});

test('only the keys of the chosen kind are sent, and a missing one is named', () => {
  const keys = {
    AWS_ACCESS_KEY_ID: 'id ',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_DEFAULT_REGION: '',
    SFTP_HOST_KEY: 'ssh-ed25519 AAAA',
  };
  expect([variablesOf('s3', keys), variablesOf('rest', keys)]).toEqual([
    { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' },
    {},
  ]);
  expect(() => variablesOf('sftp', keys)).toThrow('Private SSH key: this repository needs it.');
});
