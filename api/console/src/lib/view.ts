/** The filters and the page of the active blocks, as the address bar holds them. Pure. */

import { ATTACK_TYPES, type Sanction } from './dto';

export const PER_PAGE: readonly number[] = [15, 50, 100];
export const DEFAULT_PER_PAGE = 15;
/** The API refuses longer search text. */
export const MAX_SEARCH = 200;
export const SANCTIONS: readonly Sanction[] = ['soft-block', 'block', 'permanent'];

/** The filters, in the form that the API takes. An empty value matches all rows. */
export interface BlocksFilter {
  q: string;
  type: string;
  sanction: string;
  country: string;
}

export interface BlocksView extends BlocksFilter {
  page: number;
  per: number;
}

/** Invalid values become the default. */
export function readView(params: URLSearchParams): BlocksView {
  const among = (name: string, allowed: readonly string[]) =>
    allowed.find((value) => value === params.get(name)) ?? '';
  const per = Number(params.get('per'));
  const page = Number(params.get('page'));
  return {
    q: (params.get('q') ?? '').slice(0, MAX_SEARCH),
    type: among('type', ATTACK_TYPES),
    sanction: among('sanction', SANCTIONS),
    country: /^[A-Z]{2}$/.exec(params.get('country') ?? '')?.[0] ?? '',
    page: Number.isSafeInteger(page) && page > 0 ? page : 1,
    per: PER_PAGE.includes(per) ? per : DEFAULT_PER_PAGE,
  };
}

export function filterOf({ q, type, sanction, country }: BlocksView): BlocksFilter {
  return { q, type, sanction, country };
}

export function isFiltered(view: BlocksView): boolean {
  return Object.values(filterOf(view)).some((value) => value !== '');
}

export function pageCount(total: number, per: number): number {
  return Math.max(1, Math.ceil(total / per));
}
