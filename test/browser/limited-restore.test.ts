/** Tests the restore dialog for a user who may use one VM, with the roles that docs/guide/users.md names. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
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
let backupFolder: string;

const grant = (path: string, roles: string) =>
  admin.call('PUT', '/access/acl', { path, roles, users: 'hanako@pve' });
const dialogText = () => expect.poll(() => page.getByRole('dialog').textContent(), patience);

async function openDialog(): Promise<void> {
  await page.goto(`${node.url}/qemu/100/backups`);
  await page
    .getByRole('row')
    .getByRole('button', { name: /^Actions for/ })
    .click();
  await page.getByRole('menuitem', { name: 'Restore', exact: true }).click();
  await page.locator('#restore-new').waitFor();
}

beforeAll(async () => {
  node = await startNode({ name: 'limited2', natBridge: true });
  admin = await node.admin();
  const password = 'a long test password';
  await admin.call('POST', '/access/users', { userid: 'hanako@pve', password });
  backupFolder = await mkdtemp(join(tmpdir(), 'ryokan-vault-'));
  await node.addStorage({ storage: 'vault', type: 'dir', path: backupFolder, content: 'backup' });
  const devices = { scsi0: 'local:0.01', net0: 'virtio,bridge=vmbr0' };
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, name: 'original', ...devices });
  await admin.run('POST', `${node.path}/vzdump`, { vmid: 100, storage: 'vault' });
  await admin.call('PUT', `${node.path}/qemu/100/config`, { name: 'changed' });
  await grant('/vms/100', 'PVEVMUser');
  await grant('/storage/vault', 'PVEDatastoreUser');
  browser = await openBrowser();
  ({ page } = await openPage(browser));
  await page.goto(node.url);
  await page.locator('#user').fill('hanako');
  await page.locator('#password').fill(password);
  await page.locator('#realm').selectOption('pve');
  await page.locator('#user').press('Enter');
  await page.locator('.ry-frame').waitFor();
});

afterAll(async () => {
  await browser?.close();
  await node?.stop();
  if (backupFolder) await rm(backupFolder, { recursive: true });
});

test('names the missing privilege instead of reporting a hidden storage as absent', async () => {
  await openDialog();
  await dialogText().toMatch(/storage local\..*Datastore\.AllocateSpace/);
  await dialogText().not.toContain('does not have');
  await screenshot(page, 'e2e/restore-limited');
});

test('does not offer a storage that the user may only see', async () => {
  await grant('/storage/local', 'PVEAuditor');
  await openDialog();
  await dialogText().toContain('Datastore.AllocateSpace');
  expect(await page.locator('#storage option[value=local]').count()).toBe(0);
});

test('preselects Replace and disables the modes that the user may not use', async () => {
  await openDialog();
  await expect.poll(() => page.locator('#restore-over').isChecked(), patience).toBe(true);
  expect(await page.locator('#restore-new').isDisabled()).toBe(true);
  expect(await page.locator('#restore-disk').isDisabled()).toBe(true);
});

test('replaces the VM after the typed confirmation, given access to its storage and bridge', async () => {
  await grant('/storage/local', 'PVEDatastoreUser');
  await grant('/sdn/zones/localnetwork/vmbr0', 'PVESDNUser');
  await openDialog();
  await page.locator('#restore-over').check();
  const submit = page.getByRole('dialog').getByRole('button', { name: 'Restore', exact: true });
  expect(await submit.getAttribute('aria-disabled')).toBe('true');
  await page.locator('#confirm').fill('100');
  await submit.click();
  const restores = () => admin.get(`${node.path}/tasks`, { typefilter: 'qmrestore' });
  await expect.poll(restores, patience).toMatchObject([{ user: 'hanako@pve', status: 'OK' }]);
  expect(await admin.get(`${node.path}/qemu/100/config`)).toMatchObject({ name: 'original' });
});

test('preselects New guest if the user may create guests in a pool', async () => {
  await admin.call('POST', '/pools', { poolid: 'class' });
  await grant('/pool/class', 'PVEVMAdmin');
  await openDialog();
  await expect.poll(() => page.locator('#pool').inputValue(), patience).toBe('class');
  expect(await page.locator('#pool option').allTextContents()).toEqual(['class']);
  expect(await page.locator('#restore-new').isChecked()).toBe(true);
});
