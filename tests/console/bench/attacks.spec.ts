import { expect, loaded, test } from '../support/test.ts';

/** The pages that have a figure of their own. */
const FIGURES: Record<string, string> = {
  'By attacker': 'by_attacker',
  'Audit log': 'audit_log',
  'an address': 'address',
};
/** Links and buttons, clicked in this order. */
const CLICKS = [
  'Attack log',
  'By attacker',
  'By customer',
  'Blocks and lists',
  'Denylist',
  'Allowlist',
  'Feeds',
  'Hosts',
  'Health',
  'Firewall settings',
  'Telephone systems',
  'Customers',
  'Users and access',
  'Roles',
  'API tokens',
  'Sessions',
  'Events and audit',
  'Audit log',
  'Dashboard',
];

/** Runs in the page: milliseconds from a click until the last answer has come and is drawn. */
async function click(element: HTMLElement): Promise<number> {
  const QUIET_MS = 150;
  const { fetch } = window;
  const start = performance.now();
  let [open, last] = [0, start];
  window.fetch = (...request) => {
    open += 1;
    return fetch(...request).finally(() => ([open, last] = [open - 1, performance.now()]));
  };
  const observer = new MutationObserver(() => requestAnimationFrame(() => (last = performance.now())));
  observer.observe(document.body, { subtree: true, childList: true });
  element.click();
  const isBusy = () =>
    open > 0 || last === start || document.querySelector('[aria-busy=true], progress') !== null;
  while (isBusy() || performance.now() - last < QUIET_MS) await new Promise(requestAnimationFrame);
  observer.disconnect();
  window.fetch = fetch;
  return Math.round(last - start);
}

// It runs first, so that the host has read no past yet.
test('the first look at yesterday is drawn', async ({ watch }) => {
  const page = await watch.open('/events');
  await loaded(page);
  const time = await page.getByRole('link', { name: 'Yesterday at noon' }).evaluate(click);
  await expect(page.getByRole('region', { name: 'You are looking at the past' })).toBeVisible();
  await expect(page.getByRole('heading', { name: 'Attacks per minute' })).toBeVisible();
  await expect(page.getByRole('main').getByRole('alert')).toHaveCount(0);
  console.log(JSON.stringify({ yesterday: time }));
});

test('every page is drawn', async ({ watch }) => {
  const page = await watch.open('/');
  const named = (name: string) =>
    page.locator('a, button, label').filter({ hasText: name, visible: true }).first();
  const address = page.locator('main a[href^="/ip/"]').first();
  const steps = [
    ...CLICKS.map((name) => ({ name, target: named(name) })),
    { name: 'an address', target: address },
  ];
  for (const { name, target } of steps) {
    const time = await target.evaluate(click);
    await expect(page.getByRole('main').getByRole('alert')).toHaveCount(0);
    console.log(JSON.stringify({ page: name, [FIGURES[name] ?? 'others']: time }));
  }
});
