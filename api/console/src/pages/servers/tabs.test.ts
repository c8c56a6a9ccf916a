import { expect, test } from 'vitest';
import { partIn, tabsOf } from './tabs';

const opened = (search: string, tabs = tabsOf({})) => partIn(new URLSearchParams(search), tabs);

test('each released address of a tab opens its content', () => {
  const kept = 'overview screen terminal output snapshots network limits recovery attacks tasks'.split(' ');
  expect(kept.map((part) => opened(`part=${part}`))).toEqual(kept);
  expect([opened('part=storage'), opened('phone=104')]).toEqual(['settings', 'phones']);
});

test('a tab without an offered part is left out, and its address opens the overview', () => {
  const tabs = tabsOf({ screen: false, terminal: false, output: false });
  expect(tabs.map(({ name }) => name)).toEqual(['overview', 'phones', 'recovery', 'settings']);
  expect(opened('part=terminal', tabs)).toBe('overview');
});
