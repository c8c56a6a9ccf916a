import { expect, test } from 'vitest';
import type { Job } from '../../compute/dto';
import { inZone, jobsFound } from './jobs';

test('a job is found by one of its servers, and one in trouble comes first', () => {
  const job = (name: string, server: string, isSlow = false) =>
    ({ name, vps: [{ name: server }], slow_link: isSlow, cycle_too_short: false }) as Job;
  const jobs = [job('a', 'bank'), job('b', 'shop'), job('c', 'bank2', true)];
  expect(jobsFound(jobs, ' Bank').map(({ name }) => name)).toEqual(['c', 'a']);
});

test('a job’s start is shown on the reader’s clock', () => {
  const now = Date.parse('2027-01-10T23:30:00Z');
  expect(inZone('03:59', 'UTC', now, 'Europe/Berlin')).toBe('04:59');
  expect(inZone('00:15', 'Asia/Kolkata', now, 'UTC')).toBe('18:45');
  expect(inZone('03:59', 'Mars/Gale', now)).toBe('03:59 Mars/Gale');
});
