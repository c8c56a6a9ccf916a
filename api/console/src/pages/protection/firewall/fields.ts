/** Settings as people type them. Each reader answers null for what it cannot read. Pure. */

import type { Ports } from './settings';

const MAX_RANGES = 64;
const MAX_STEPS = 16;
const SHORTEST = 60;
const LONGEST = 31_536_000;

/**
 * The seconds of each unit, the longest first. A unit is matched by its first letter, which is the
 * same in both languages.
 */
const UNITS = [
  { seconds: 86_400, short: 'd', named: /^(?:d|days?|tage?n?)$/ },
  { seconds: 3600, short: 'h', named: /^(?:h|hours?|std|stunden?)$/ },
  { seconds: 60, short: 'min', named: /^(?:m|mins?|minutes?|minuten?)$/ },
  { seconds: 1, short: 's', named: /^(?:s|secs?|seconds?|sekunden?)$/ },
] as const;

export function formatPorts(ports: readonly Ports[]): string {
  return ports.map(({ first, last }) => (first === last ? String(first) : `${first}-${last}`)).join(', ');
}

/** Reads a list such as `5060, 5080-5090`. */
export function readPorts(text: string): Ports[] | null {
  const parts = text
    .replace(/\s*[-–]\s*/g, '-')
    .split(/[\s,;]+/)
    .filter((part) => part !== '');
  const ranges = parts.map((part) => {
    const [, from = '', to = from] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(part) ?? [];
    return { first: Number(from), last: Number(to) };
  });
  const fits = ranges.every(({ first, last }) => first > 0 && first <= last && last <= 65_535);
  return fits && ranges.length > 0 && ranges.length <= MAX_RANGES ? ranges : null;
}

/** A whole number of the largest unit that fits: `4 h`, `90 min`. */
export function formatSpan(seconds: number): string {
  const unit = UNITS.find((unit) => seconds % unit.seconds === 0);
  return unit === undefined ? '' : `${seconds / unit.seconds} ${unit.short}`;
}

export function formatSpans(spans: readonly number[]): string {
  return spans.map(formatSpan).join(', ');
}

/** Reads a list such as `1 h, 4 h, 1 day`. */
export function readSpans(text: string): number[] | null {
  const spans = text.split(/[,;]/).map((part) => {
    const [, amount = '', name = ''] = /^\s*(\d{1,8})\s*([a-z]+)\.?\s*$/i.exec(part) ?? [];
    const unit = UNITS.find(({ named }) => named.test(name.toLowerCase()));
    return unit === undefined ? 0 : Number(amount) * unit.seconds;
  });
  const fits = spans.every((seconds) => SHORTEST <= seconds && seconds <= LONGEST);
  return fits && spans.length <= MAX_STEPS ? spans : null;
}

export function readNumber(text: string, min: number, max: number): number | null {
  const number = /^\s*\d{1,6}\s*$/.test(text) ? Number(text) : Number.NaN;
  return min <= number && number <= max ? number : null;
}

/** The address that gets incidents; none if it is empty. */
export function readWebhook(text: string): string | null {
  const url = text.trim();
  if (url === '') return '';
  return /^https?:\/\/[^\s/?#]+/i.test(url) && URL.canParse(url) && url.length <= 256 ? url : null;
}
