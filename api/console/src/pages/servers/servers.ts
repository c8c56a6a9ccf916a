/** The rows of the list of servers, and what a server's state allows. Pure. */

import type { Params } from '../../lib/api';
import type { Server } from '../compute/dto';
import { addressesOf } from './nics';

/** More addresses would make one row as high as several. */
const ADDRESSES_IN_ROW = 1;

export const PER = 25;

/**
 * The filters, in the form that the API takes. With `customer`, the list is a part of that
 * customer's page.
 */
export function filterOf(params: URLSearchParams, customer?: string): Params {
  if (customer !== undefined) return { partition: customer };
  return {
    q: params.get('q')?.trim(),
    partition: params.get('customer'),
    host: params.get('host'),
    alert: params.get('alert'),
    only: params.get('only'),
  };
}

/** The first address and those that the search has found, and the number of the others. */
export function addressesInRow(server: Server, search: string): { shown: string[]; more: number } {
  const all = addressesOf(server);
  const sought = search.toLowerCase().match(/\S+/g) ?? [];
  const shown = all.filter(
    (address, index) => index < ADDRESSES_IN_ROW || sought.some((word) => address.includes(word)),
  );
  return { shown, more: all.length - shown.length };
}

/** Whether a task holds the server, so that the host refuses changes. */
export function isHeld({ state }: Server): boolean {
  return state === 'creating' || state === 'moving' || state === 'deleting';
}

export function isAtWork({ task, state }: Server): boolean {
  return task !== null || state === 'starting' || state === 'stopping';
}

/** Whether its processes run, whether or not phones reach them. */
export const isUp = ({ state }: Server): boolean =>
  ['running', 'not_answering', 'off_network'].includes(state);

/** Whether it makes sense to wait for a moment without a call. */
export const mayHaveCalls = ({ state }: Server): boolean => state === 'running' || state === 'not_answering';
