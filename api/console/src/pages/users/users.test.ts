import { expect, test } from 'vitest';
import { changedFields, wishOf } from './users';

test('an edit sends the changed fields only, emptied ones too', () => {
  const before = wishOf({ email: 'ana@example.com', role: 'viewer', partitions: ['acme'], fax: '12' });
  expect(changedFields(before, { ...before, partitions: ['acme'] })).toEqual({});
  expect(changedFields(before, { ...before, partitions: [], fax: '' })).toEqual({ partitions: [], fax: '' });
});
