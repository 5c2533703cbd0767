/** Tests the messages of the Web UI for a user who has permissions only on a pool. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

const patience = { timeout: 30_000 };
let node: TestNode;
let admin: ApiSession;
let browser: Browser;
let page: Page;

const grant = (path: string, roles: string) =>
  admin.call('PUT', '/access/acl', { path, roles, users: 'hanako@pve' });
const pageText = () => expect.poll(() => page.locator('main').textContent(), patience);

beforeAll(async () => {
  node = await startNode({ name: 'limited1' });
  admin = await node.admin();
  const password = 'a long test password';
  await admin.call('POST', '/access/users', { userid: 'hanako@pve', password });
  await admin.call('POST', '/pools', { poolid: 'class' });
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, pool: 'class' });
  await grant('/pool/class', 'PVEVMAdmin');
  browser = await openBrowser();
  ({ page } = await openPage(browser));
  await page.goto(node.url);
  await page.locator('#user').fill('hanako');
  await page.locator('#password').fill(password);
  await page.locator('#realm').selectOption('pve');
  await page.locator('#user').press('Enter');
  await page.locator('.ry-frame').waitFor();
}, 180_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

test.each([
  ['/qemu/100/backups', 'No backups that you may see'],
  ['/qemu/100/tasks', 'No tasks that you may see'],
])('%s does not claim that nothing exists', async (path, text) => {
  await page.goto(`${node.url}${path}`);
  await pageText().toContain(text);
});

test('the command palette lists My machines once', async () => {
  await page.keyboard.press('Control+k');
  await page.locator('#palette-input').fill('My machines');
  await expect.poll(() => page.getByRole('option', { name: /^My machines/ }).count(), patience).toBe(1);
});

test('the first step of the wizard selects the pool and names the missing permissions', async () => {
  await page.goto(`${node.url}/create/qemu`);
  await pageText().toMatch(/Datastore\.AllocateSpace.*SDN\.Use/);
  await expect.poll(() => page.locator('#pool').inputValue(), patience).toBe('class');
  await screenshot(page, 'e2e/wizard-limited');
  await grant('/storage/local', 'PVEDatastoreUser');
  await page.reload();
  await pageText().toContain('SDN.Use');
  await pageText().not.toMatch(/Datastore\.|VM\.Allocate/);
});

test('the wizard proposes another VMID when a guest that the user may not see takes it', async () => {
  await page.goto(`${node.url}/create/qemu`);
  const vmid = () => expect.poll(() => page.locator('#vmid').inputValue(), patience);
  await vmid().toBe('101');
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101 });
  await vmid().toBe('102');
});

test('guests that NoAccess hides below a wider permission are not reported as absent', async () => {
  await grant('/', 'PVEAuditor');
  for (const path of ['/pool/class', '/vms/100', '/vms/101']) await grant(path, 'NoAccess');
  await page.goto(`${node.url}/datacenter/search?kind=guest`);
  await pageText().toContain('No guests that you may see');
});
