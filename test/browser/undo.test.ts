/** Browser tests for Undo and the trash, against a running node. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { accessibilityFindings, openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  for (const [vmid, name] of [
    [100, 'web'],
    [101, 'db'],
    [102, 'mail'],
  ] as const)
    await admin.run('POST', `${node.path}/qemu`, { vmid, name, memory: 64, scsi0: 'local:1' });
  browser = await openBrowser();
  ({ page } = await openPage(browser));
  await logInByForm(page, node);
});
afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

const dialog = () => page.getByRole('dialog');
const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 30_000 });
const vmids = async () =>
  (await admin.get<{ vmid: number }[]>(`${node.path}/qemu`)).map(({ vmid }) => vmid).sort();

async function submit(name: string): Promise<void> {
  await dialog().getByRole('button', { name, exact: true }).click();
  await dialog().waitFor({ state: 'detached' });
}

test('the timeline undoes a config change', async () => {
  await admin.call('PUT', `${node.path}/qemu/100/config`, { memory: 128 });
  await page.goto(`${node.url}/qemu/100/timeline`);
  await page.getByRole('list', { name: 'Timeline' }).getByRole('button', { name: 'Undo' }).click();
  await dialog().getByText('+memory: 128').waitFor();
  await screenshot(page, 'undo');
  expect(await accessibilityFindings(page)).toEqual([]);
  await submit('Undo');
  await page.getByText('-memory: 128').waitFor();
  expect(await admin.get(`${node.path}/qemu/100/config`)).toMatchObject({ memory: '64' });
});

test('the notice of a saved change undoes it', async () => {
  await page.goto(`${node.url}/datacenter/pools`);
  await page.getByRole('button', { name: 'Add pool' }).first().click();
  await dialog().getByRole('textbox').first().fill('mistake');
  await page.keyboard.press('Enter');
  await page.locator('.ry-toast').getByRole('button', { name: 'Undo' }).click();
  await dialog().getByText("addition of the pool 'mistake'").waitFor();
  await submit('Undo');
  expect(await admin.get('/pools')).toEqual([]);
});

test('the notice of a removal brings the guest back', async () => {
  await page.goto(`${node.url}/qemu/100/summary`);
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Remove' }).click();
  await dialog().getByRole('textbox').fill('100');
  await submit('Remove');
  await page.locator('.ry-toast').getByRole('button', { name: 'Undo' }).click();
  await dialog().getByText('removal of VM 100 (web)').waitFor();
  await submit('Undo');
  await poll(vmids).toEqual([100, 101, 102]);
});

test('the trash restores one guest and deletes another', async () => {
  for (const vmid of [101, 102]) await admin.run('DELETE', `${node.path}/qemu/${vmid}`);
  await page.goto(`${node.url}/datacenter/trash`);
  const rows = page.getByRole('row').filter({ hasText: /VM 10\d/ });
  await poll(() => rows.count()).toBe(2);
  await screenshot(page, 'trash');
  expect(await accessibilityFindings(page)).toEqual([]);
  await rows.filter({ hasText: 'db' }).getByRole('button').click();
  await page.getByRole('menuitem', { name: 'Restore' }).click();
  await submit('Restore');
  await poll(() => rows.count()).toBe(1);
  await page.getByRole('button', { name: 'Empty trash' }).click();
  await submit('Delete permanently');
  await page.getByText('The trash is empty').waitFor();
  expect(await vmids()).toEqual([100, 101]);
});
