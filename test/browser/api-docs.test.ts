/** Browser tests for the API reference in the Web UI, against a running node. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  accessibilityFindings,
  openBrowser,
  openPage,
  type PageOptions,
  screenshot,
} from '../support/browser/browser.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let browser: Browser;

beforeAll(async () => {
  node = await startNode();
  browser = await openBrowser();
});
afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

/** Opens `path` in a new page and completes the login form that appears first. */
async function open(path: string, options?: PageOptions) {
  const opened = await openPage(browser, options);
  const { page } = opened;
  await page.goto(`${node.url}${path}`);
  await page.locator('input[type=text]').fill('admin');
  await page.locator('select').selectOption('pve');
  await page.locator('input[type=password]').fill(await node.adminPassword());
  await page.keyboard.press('Enter');
  await page.locator('.ry-api').waitFor();
  return opened;
}

const heading = (page: Page) => page.getByRole('article').getByRole('heading', { level: 2 }).first();
const scrollsHorizontally = (page: Page) =>
  page.evaluate<boolean>('document.documentElement.scrollWidth > innerWidth');

test('a link to an operation survives the login and shows its parameters and examples', async () => {
  const { page, problems } = await open('/api-docs/POST/nodes/{node}/qemu');
  expect(await heading(page).textContent()).toContain('/nodes/{node}/qemu');
  const parameters = page.getByRole('table', { name: 'Parameters', exact: true });
  expect(await parameters.getByRole('row', { name: /^vmid required/ }).textContent()).toContain('999999999');
  await page.getByRole('button', { name: 'net[n]', exact: true }).click();
  expect(await page.getByRole('table', { name: 'net[n]' }).textContent()).toContain('macaddr');
  const curl = await page.getByRole('region', { name: 'curl' }).textContent();
  expect(curl).toContain(`${node.url}/api2/json/nodes/${node.name}/qemu`);
  expect(curl).toContain('PVEAPIToken=admin@pve!');
  const commands = await page.getByRole('region', { name: 'Command line on the node' }).textContent();
  expect(commands).toContain('qm create 100');
  expect(await accessibilityFindings(page)).toEqual([]);
  expect(problems).toEqual([]);
});

test('finds and opens an operation with the keyboard', async () => {
  const { page } = await open('/api-docs');
  const search = page.getByLabel('Path, keyword or command');
  await search.focus();
  await page.keyboard.type('qm start');
  const list = page.getByRole('navigation', { name: 'All operations' });
  await list.getByRole('link').first().waitFor();
  await expect.poll(() => list.getByText(/^\d+ of \d+ operations$/).textContent()).toMatch(/^[1-9] of/);
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  await expect.poll(() => heading(page).textContent()).toContain('/status/start');
  expect(decodeURIComponent(page.url())).toContain('/api-docs/POST/nodes/{node}/qemu/{vmid}/status/start');
  await page.getByRole('link', { name: /^POST/ }).and(page.locator('[aria-current=page]')).waitFor();
});

test('shows a not-found message for an unknown operation', async () => {
  const { page } = await open('/api-docs/GET/no/such');
  await page.getByRole('heading', { name: 'Operation not found' }).waitFor();
});

test('shows the list and an operation without overflow on a phone, in dark mode and Japanese', async () => {
  const { page, problems } = await open('/api-docs', {
    locale: 'ja-JP',
    colorScheme: 'dark',
    viewport: { width: 390, height: 844 },
  });
  expect(await scrollsHorizontally(page)).toBe(false);
  expect(await accessibilityFindings(page)).toEqual([]);
  await page.getByRole('button', { name: /^nodes\/storage/ }).click();
  await page.getByRole('link', { name: /upload/ }).click();
  expect(await heading(page).textContent()).toContain('/upload');
  await page.getByText('必須').first().waitFor();
  expect(await scrollsHorizontally(page)).toBe(false);
  expect(await accessibilityFindings(page)).toEqual([]);
  await screenshot(page, 'api-docs-phone-ja');
  await page.getByRole('link', { name: 'すべての操作' }).click();
  // The group that was expanded earlier is still expanded.
  await page.getByRole('link', { name: /upload/ }).waitFor();
  expect(problems).toEqual([]);
});

test('a tab that was opened before an upgrade reloads when its scripts are gone', async () => {
  const { page } = await open('/api-docs');
  // Make this tab look like one of an earlier build, whose scripts the node no longer has.
  await page.evaluate(
    "document.querySelector('script[type=module][src]').setAttribute('src', '/assets/earlier.js')",
  );
  await page.route('**/assets/*.js', (route) => route.fulfill({ status: 404 }));
  await page.route(`${node.url}/`, async (route) => {
    await page.unroute('**/assets/*.js');
    await route.continue();
  });
  const reloaded = page.waitForEvent('load');
  await page.evaluate(
    "history.pushState(null, '', '/datacenter/users'); dispatchEvent(new PopStateEvent('popstate'))",
  );
  await reloaded;
  await page.getByRole('table').first().waitFor();
  expect(await page.locator('script[src="/assets/earlier.js"]').count()).toBe(0);
});
