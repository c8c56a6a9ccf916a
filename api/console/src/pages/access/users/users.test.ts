import { expect, test } from 'vitest';
import { changedFields, mayGetAlerts, draftOf } from './users';

test('an edit sends the changed fields only, emptied ones too', () => {
  const before = draftOf({ email: 'ana@example.com', role: 'viewer', partitions: ['acme'], fax: '12' });
  expect(changedFields(before, { ...before, partitions: ['acme'] })).toEqual({});
  expect(changedFields(before, { ...before, partitions: [], fax: '' })).toEqual({ partitions: [], fax: '' });
});

test('alerts are offered to a customer who sees servers, and to the provider who sees everything', () => {
  expect([
    mayGetAlerts({ privileges: ['vps.read'] }, ['acme']),
    mayGetAlerts({ privileges: ['vps.read', 'host.read'] }, []),
    mayGetAlerts({ privileges: ['vps.read', 'host.read'] }, ['system']),
    mayGetAlerts({ privileges: ['vps.read'] }, []),
    mayGetAlerts({ privileges: ['sip.read'] }, ['acme']),
  ]).toEqual([true, true, false, false, false]);
});
