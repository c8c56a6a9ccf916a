/** Requests that the tests send to the API themselves. */

import type { APIRequestContext, APIResponse, Page, Route } from '@playwright/test';
import { expect } from './test.ts';

/**
 * A host closes a connection that is idle for five seconds. A browser repeats a request that meets
 * this moment, but Playwright's client fails, so it uses each connection once.
 */
export const ONCE = { connection: 'close' };

export function get(
  client: APIRequestContext,
  url: string,
  headers: Record<string, string> = {},
): Promise<APIResponse> {
  return client.get(url, { headers: { ...headers, ...ONCE } });
}

/** Reads a document with the page's session. */
export async function read(page: Page, path: string) {
  const answer = await get(page.request, `/api/v1${path}`);
  await expect(answer).toBeOK();
  return answer.json();
}

/** Changes something with the page's session. */
export async function write(
  page: Page,
  method: 'POST' | 'PUT' | 'PATCH' | 'DELETE',
  path: string,
  data: object,
  headers: Record<string, string> = {},
) {
  const { csrf_token: token } = await read(page, '/session');
  const answer = await page.request.fetch(`/api/v1${path}`, {
    method,
    data,
    headers: { ...headers, ...ONCE, 'x-csrf-token': token },
  });
  await expect(answer).toBeOK();
  return answer.json();
}

/** The host's answer to a request of the page. */
export function forward(route: Route): Promise<APIResponse> {
  return route.fetch({ headers: { ...route.request().headers(), ...ONCE } });
}
