import { expect, test } from 'vitest';
import { makeToken, verifierOf } from './token';

const bytes = (digits: string) =>
  Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
const decode = (part = '') =>
  Uint8Array.from(atob(part.replaceAll('-', '+').replaceAll('_', '/')), (digit) => digit.charCodeAt(0));

test('the verifier is the Ed25519 key of the secret (RFC 8032, 7.1, test 1)', async () => {
  const secret = bytes('9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60');
  expect(await verifierOf(secret)).toBe('d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a');
});

test('a token has the authority, its own id and its secret', async () => {
  const token = await makeToken('fb'.repeat(32));
  expect(token?.text).toMatch(/^J1(\.[\w-]+){3}$/);
  const [, authority, id, secret] = (token?.text ?? '').split('.');
  expect(decode(authority)).toEqual(bytes('fb'.repeat(32)));
  expect(decode(id)).toEqual(bytes(token?.id ?? ''));
  expect(await verifierOf(decode(secret))).toBe(token?.verifier);
});
