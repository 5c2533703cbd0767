/** Browser tests for the system log and the timeline, against a running node. */
import { existsSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { accessibilityFindings, openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  node = await startNode();
  browser = await openBrowser();
  ({ page } = await openPage(browser));
  await logInByForm(page, node);
});
afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

function appendLines(messages: readonly string[], level = 30): Promise<void> {
  const lines = messages.map((msg) => `${JSON.stringify({ level, time: new Date().toISOString(), msg })}\n`);
  return appendFile(join(node.dataDir, 'log/daemon.log'), lines.join(''));
}

// With systemd, the page shows the journal of this machine, which a test must not fill.
test.skipIf(existsSync('/run/systemd/system'))('follows, pages and searches the system log', async () => {
  await appendLines(Array.from({ length: 2000 }, (_, index) => `line ${index}.`));
  await page.goto(`${node.url}/node/${node.name}/logs`);
  const log = page.getByRole('region', { name: 'System log' });
  await log.getByText('line 1999.').waitFor();
  await appendLines([`<b>late</b> ${'and long '.repeat(40)}`], 50);
  await log.getByText('<b>late</b>').waitFor();
  await screenshot(page, 'system-log');
  expect(await accessibilityFindings(page)).toEqual([]);
  await page.getByRole('button', { name: 'Load older entries' }).click();
  await log.getByText('line 1490.').waitFor();
  await page.locator('.ry-log-filters').getByPlaceholder('Search').fill('LINE 7.');
  await log.getByText('line 7.').waitFor();
  expect(await log.getByText(/line \d/).count()).toBe(1);
});

test('the timeline of a guest shows the changed lines and opens a task', async () => {
  const admin = await node.admin();
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, name: 'web', memory: 64, cores: 2, onboot: 0 });
  await admin.call('PUT', `${node.path}/qemu/100/config`, { memory: 128 });
  await page.goto(`${node.url}/qemu/100/timeline`);
  const timeline = page.getByRole('list', { name: 'Timeline' });
  await timeline.getByText('-memory: 64').waitFor();
  await screenshot(page, 'timeline');
  expect(await accessibilityFindings(page)).toEqual([]);
  await timeline.getByRole('button').last().click();
  await page.getByRole('dialog').waitFor();
});
