/** From the Create page to guests that are found, protected, rolled back and removed, with the Web UI alone. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { accessibilityFindings, openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { chooseInMenu, chooseSource, logInByForm } from '../support/browser/web-ui.ts';
import { ensureTiny } from '../support/images/built-in-image.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;
let browser: Browser;
let page: Page;

const timeout = 300_000;
const dialog = () => page.getByRole('dialog');
const vm = (vmid: number, rest: string) => `${node.path}/qemu/${vmid}/${rest}`;

beforeAll(async () => {
  await ensureTiny();
  node = await startNode({ natBridge: true });
  [admin, browser] = await Promise.all([node.admin(), openBrowser()]);
  ({ page } = await openPage(browser));
  page.setDefaultTimeout(60_000);
  await logInByForm(page, node);
}, 900_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

async function enterInPalette(query: string): Promise<void> {
  await page.keyboard.press('Control+k');
  await page.fill('#palette-input', query);
  await page.locator('#palette-list[aria-busy=false]').waitFor();
  await page.keyboard.press('Enter');
}

async function selectBoth(): Promise<void> {
  for (const vmid of [100, 101]) await page.getByRole('checkbox', { name: `Select VM ${vmid} ` }).check();
}

const choose = (name: string) => page.getByRole('toolbar').getByRole('button', { name, exact: true }).click();

async function submit(summary: string): Promise<void> {
  await dialog().locator('button:is(.pf-m-primary, .pf-m-danger):not([aria-disabled=true])').click();
  await dialog()
    .getByText(/(finished|failed|not confirmed) for/)
    .waitFor();
  expect(await dialog().textContent()).toContain(summary);
  await page.keyboard.press('Escape');
}

test('launches tiny from the Create page', { timeout }, async () => {
  await chooseSource(page, 'Launch from image');
  await page.selectOption('#image', 'qemu/tiny');
  await page.fill('#name', 'web');
  await page.fill('#password', 'long enough');
  await dialog().getByRole('button', { name: 'Launch', exact: true }).click();
  await dialog().getByText('VM 100 (web)').waitFor();
  await admin.run('POST', vm(100, 'status/stop'), {});
  await page.goto(`${node.url}/datacenter/images`);
  await page.getByRole('row', { name: /tiny.*VM 9000/i }).waitFor();
  await screenshot(page, 'journey-images');
});

test('opens a guest by its name, without starting the one with a similar name', { timeout }, async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101, name: 'web-old', memory: 64, protection: 1 });
  await page.goto(`${node.url}/qemu/101/summary`);
  await page.getByRole('heading', { name: 'VM 101 (web-old)' }).waitFor();
  await enterInPalette('web');
  await page.getByRole('heading', { name: 'VM 100 (web)' }).waitFor();
  expect(await admin.get(vm(101, 'status/current'))).toMatchObject({ status: 'stopped' });
});

test('protects both guests in one dialog, and then finds no gap', { timeout }, async () => {
  await enterInPalette('protect guests');
  await selectBoth();
  expect(await page.getByRole('table').textContent()).not.toContain('Unknown');
  await choose('Protect');
  await page.check('#protect-test');
  await page.check('#protect-snapshot');
  expect(await accessibilityFindings(page)).toEqual([]);
  await submit('finished for 2 guests');
  expect(await admin.get('/cluster/backup')).toMatchObject([
    { id: 'default-backup', all: 1, storage: 'local' },
    { vmid: '100,101', storage: 'local', 'boot-test': 'all' },
  ]);
  expect(await admin.get('/cluster/jobs/snapshot')).toMatchObject([{ vmid: '100,101' }]);
  await choose('Protect');
  await expect.poll(() => dialog().getByText('Already set up').count(), { timeout: 30_000 }).toBe(3);
  await page.keyboard.press('Escape');
});

test('rolls a selection back to its snapshot', { timeout }, async () => {
  await page.goto(`${node.url}/datacenter/search`);
  await selectBoth();
  await choose('Snapshot');
  await submit('finished for 2 guests');
  await admin.call('PUT', vm(100, 'config'), { cores: 2 });
  await chooseInMenu(page, 'More actions', 'Roll back');
  await submit('finished for 2 guests');
  expect(await admin.get(vm(100, 'config'))).toMatchObject({ cores: 1 });
});

test('removes a selection, except for the guest that is protected from removal', { timeout }, async () => {
  await chooseInMenu(page, 'More actions', 'Remove');
  await dialog()
    .getByText(/Skipped: VM 101/)
    .waitFor();
  await page.fill('#confirm-count', '1');
  await submit('finished for 1 guest');
  expect(await admin.get('/cluster/guest-protection')).toMatchObject([{ vmid: 101 }]);
  expect(await admin.get('/cluster/backup')).toMatchObject([{ all: 1 }, { vmid: '101' }]);
});
