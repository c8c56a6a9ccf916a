import { expect, test } from 'vitest';
import { served } from './dashboard-service';
import type { Endpoint } from './dto';
import { sampleServer as server, sampleService as service } from './samples';

const unknown = service({ state: 'unknown', phones: null, calls: null });

test('a server of a dead host counts as not answering; a stopped or unchecked one does not', () => {
  const servers = [
    server(),
    server({ state: 'unknown', service: unknown }),
    server({ service: unknown }),
    server({ state: 'stopped', wanted: 'stopped', service: unknown }),
  ];
  expect(served(servers, [])).toMatchObject({
    servers: { answering: 1, of: 2, unchecked: 1 },
    phones: { value: 42, unknownFor: 2 },
  });
});

test('a sum of unknown counts is unknown, and named systems add to it', () => {
  expect(served([server({ service: unknown })], [])?.calls.value).toBeNull();
  expect(served([server()], [{ service: service() }, { service: null }] as Endpoint[])?.calls.value).toBe(10);
  expect(served([], [])).toBeNull();
});

test('a server that fails or is off the network is not counted as answering', () => {
  const servers = [server({ service: service({ state: 'failing' }) }), server({ state: 'off_network' })];
  expect(served(servers, [])?.servers).toEqual({ answering: 0, of: 2, failing: 1, unchecked: 0 });
});

test('phones of which a part is known add to a lower bound', () => {
  const servers = [server(), server({ service: service({ phones: null, at_least_phones: 6 }) })];
  expect(served(servers, [])?.phones).toEqual({ value: 48, unknownFor: 0, isAtLeast: true });
});
