/** Tests the dialog that restores the missing disks of a node's guests. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { startNode } from '../support/node/node.ts';

test('shows the plan, restores the guest with a backup, and says why the other one remains', async () => {
  const node = await startNode();
  onTestFinished(() => node.stop());
  const admin = await node.admin();
  for (const vmid of [100, 101]) await admin.run('POST', `${node.path}/qemu`, { vmid, scsi0: 'local:0.01' });
  await admin.run('POST', `${node.path}/vzdump`, { vmid: 100, storage: 'local' });
  for (const vmid of ['100', '101'])
    await rm(join(node.dataDir, 'storage/images', vmid), { recursive: true });
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const { page } = await openPage(browser);
  await page.goto(node.url);
  await page.locator('#user').fill('admin');
  await page.locator('#password').fill(await node.adminPassword());
  await page.locator('#realm').selectOption('pve');
  await page.locator('#password').press('Enter');
  await page.locator('#password').waitFor({ state: 'detached' });
  await page.goto(`${node.url}/node/${node.name}/guests`);
  await page.getByRole('button', { name: 'Restore missing disks' }).click();
  const dialog = page.getByRole('dialog');
  const text = () => expect.poll(() => dialog.textContent(), { timeout: 60_000 });
  await text().toMatch(/100.*scsi0 from the backup of.*101.*usable backup/);
  await dialog.getByRole('button', { name: 'Restore', exact: true }).click();
  await text().toMatch(/100.*Restored.*101.*usable backup/);
  await screenshot(page, 'missing-disks');
}, 240_000);
