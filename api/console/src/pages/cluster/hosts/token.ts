/**
 * Join tokens: `J1.<authority>.<id>.<secret>`, as `palisade cluster token add` prints them. The
 * browser makes the secret and sends only the key that verifies it.
 */

const ID_BYTES = 16;
const SECRET_BYTES = 32;
/** DER that makes 32 bytes an Ed25519 private key (RFC 8410). */
const PKCS8 = [
  0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

export interface JoinToken {
  text: string;
  id: string;
  verifier: string;
}

/**
 * A new token for the cluster with this authority; null where the browser cannot make one: it needs
 * HTTPS or localhost.
 */
export async function makeToken(authority: string): Promise<JoinToken | null> {
  const id = crypto.getRandomValues(new Uint8Array(ID_BYTES));
  const secret = crypto.getRandomValues(new Uint8Array(SECRET_BYTES));
  const verifier = await verifierOf(secret);
  if (verifier === null) return null;
  return {
    text: ['J1', base64(bytes(authority)), base64(id), base64(secret)].join('.'),
    id: hex(id),
    verifier,
  };
}

/** The public Ed25519 key of a secret, as hexadecimal digits. */
export async function verifierOf(secret: Uint8Array): Promise<string | null> {
  if (crypto.subtle === undefined) return null;
  try {
    const key = await crypto.subtle.importKey(
      'pkcs8',
      new Uint8Array([...PKCS8, ...secret]),
      'Ed25519',
      true,
      ['sign'],
    );
    const { x } = await crypto.subtle.exportKey('jwk', key);
    return x === undefined
      ? null
      : hex(
          Uint8Array.from(atob(x.replaceAll('-', '+').replaceAll('_', '/')), (digit) => digit.charCodeAt(0)),
        );
  } catch {
    // Browsers before 2025 lack Ed25519.
    return null;
  }
}

function base64(data: Uint8Array): string {
  return btoa(String.fromCharCode(...data))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');
}

function hex(data: Uint8Array): string {
  return [...data].map((byte) => byte.toString(16).padStart(2, '0')).join('');
}

function bytes(digits: string): Uint8Array {
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}
