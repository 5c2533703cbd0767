/** Tests that dialogs show what the node says about their request. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let browser: Browser;
let admin: ApiSession;
let page: Page;

const dialog = () => page.getByRole('dialog');
const createVm = (vmid: number, name: string) =>
  admin.run('POST', `${node.path}/qemu`, { vmid, name, memory: 32, scsi0: 'local:0.004' });

async function choose(row: string, entry: string): Promise<void> {
  await page.getByRole('row').filter({ hasText: row }).getByRole('button').last().click();
  await page.getByRole('menuitem', { name: entry }).click();
}

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  await createVm(100, 'web');
  browser = await openBrowser();
  ({ page } = await openPage(browser));
  page.setDefaultTimeout(30_000);
  await logInByForm(page, node);
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

test('names the VM that uses an ISO, even if the user confirms before the list has arrived', async () => {
  const folder = join(node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, 'setup.iso'), Buffer.alloc(2048));
  await admin.call('PUT', `${node.path}/qemu/100/config`, { ide2: 'local:iso/setup.iso,media=cdrom' });
  const isos = () => admin.get<unknown[]>(`${node.path}/storage/local/content`, { content: 'iso' });
  let release = () => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route(/dry-run/, (route) => released.then(() => route.continue()));
  await page.goto(`${node.url}/storage/${node.name}/local/iso`);
  await choose('setup.iso', 'Remove');
  await dialog().getByRole('button', { name: 'Remove' }).click();
  release();
  await dialog().getByText("VM 100 (web) · it cannot start, because 'ide2' needs it").waitFor();
  await screenshot(page, 'e2e/consequences-iso');
  expect(await isos()).toHaveLength(1);
  await dialog().getByRole('button', { name: 'Remove' }).click();
  await expect.poll(isos, { timeout: 30_000 }).toEqual([]);
  await admin.call('PUT', `${node.path}/qemu/100/config`, { delete: 'ide2' });
});

test('shows a backup under its removed guest, and says which guest Replace overwrites', async () => {
  await createVm(101, 'db');
  await admin.run('POST', `${node.path}/vzdump`, { vmid: '101', storage: 'local' });
  await admin.run('DELETE', `${node.path}/qemu/101`);
  await createVm(101, 'wiki');
  await page.goto(`${node.url}/create/restore`);
  await page.getByRole('row').filter({ hasText: 'removed VM 101 (db)' }).getByRole('button').click();
  await dialog().getByRole('radio').nth(1).check();
  await dialog().getByText('VM 101 (wiki) · the backup is of another guest (db)').waitFor();
  await screenshot(page, 'e2e/consequences-restore');
  expect(await dialog().getByRole('heading').first().textContent()).toMatch(/removed VM 101 \(db\)/i);
});

test('lists the backup that the next run of an edited job removes', async () => {
  const job = { id: 'nightly', schedule: 'yearly', storage: 'local', vmid: '100', comment: 'Nightly' };
  await admin.call('POST', '/cluster/backup', { ...job, 'prune-backups': 'keep-last=2' });
  for (let run = 0; run < 2; run++)
    for (const upid of await admin.call<string[]>('POST', '/cluster/backup/nightly/run'))
      await admin.waitForTask(upid);
  await page.goto(`${node.url}/datacenter/backups`);
  await choose('Nightly', 'Edit');
  const list = dialog().getByRole('list', { name: /remove 1 of the 2 / });
  expect(await list.textContent()).toMatch(/^VM 100 \(web\) · .*\d/);
  await list.scrollIntoViewIfNeeded();
  await screenshot(page, 'e2e/consequences-job');
});
