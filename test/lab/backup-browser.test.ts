/**
 * Browser tests for backups: creating a backup, downloading single files, restoring over the guest,
 * verifying, and a job that runs boot tests.
 */
import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm, pressInDialog } from '../support/browser/web-ui.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildTinyGuest } from '../support/images/tiny-guest.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

let node: TestNode;
let admin: ApiSession;
let browser: Browser;
let page: Page;
let problems: string[];
let folder: string;
const vmid = 460;

beforeAll(async () => {
  const tiny = await buildTinyGuest(testCacheDir());
  node = await startNode({ name: 'web1' });
  admin = await node.admin();
  folder = await mkdtemp('/var/tmp/ryokan-backup-');
  await node.addStorage({ storage: 'store', type: 'dir', path: folder, content: 'backup', deduplicate: 1 });
  const discs = join(node.dataDir, 'storage/template/iso');
  await mkdir(discs, { recursive: true });
  await copyFile(tiny.iso, join(discs, 'tiny.iso'));
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    name: 'web',
    memory: 128,
    serial0: 'socket',
    scsihw: 'virtio-scsi-pci',
    boot: 'order=ide2',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    scsi0: 'local:0.03125,format=raw',
  });
  const tree = join(folder, 'tree');
  await mkdir(join(tree, 'etc'), { recursive: true });
  await writeFile(join(tree, 'etc/motd'), 'hello\n');
  const disk = join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.raw`);
  await run('mke2fs', ['-q', '-t', 'ext4', '-d', tree, '-E', 'offset=1048576', disk, '30M']);
  await run('sgdisk', ['--new=1:2048:0', disk]);
  browser = await openBrowser();
  ({ page, problems } = await openPage(browser));
  await logInByForm(page, node);
}, 600_000);
afterAll(async () => {
  await browser?.close();
  await node?.stop();
  if (folder) await rm(folder, { recursive: true });
});

const config = () => admin.get<Record<string, string>>(`${node.path}/qemu/${vmid}/config`);
/**
 * Chooses an item in the menu of the newest backup that matches `name`. The default matches deduplicated
 * backups.
 */
async function choose(item: string, name = /^Actions for \d{4}-/): Promise<void> {
  await page.getByRole('button', { name }).first().click();
  await page.getByRole('menuitem', { name: item, exact: true }).click();
}
const waitForTaskStatus = (type: string) =>
  waitFor(
    async () => {
      const tasks = await admin.get<{ type: string; status?: string }[]>(`${node.path}/tasks`);
      const status = tasks.find((task) => task.type === type)?.status;
      return status === 'RUNNING' ? undefined : status;
    },
    { timeout: 120, every: 500, what: `the end of a task '${type}'` },
  );

test('backs up a guest and downloads a file from the backup', async () => {
  await page.goto(`${node.url}/qemu/${vmid}/backups`);
  await page.getByRole('button', { name: 'Back up now' }).click();
  await page.getByRole('dialog').getByLabel('Storage').selectOption('store');
  await screenshot(page, 'backup/1-back-up');
  await pressInDialog(page, 'Back up');
  expect(await waitForTaskStatus('vzdump')).toBe('OK');
  await screenshot(page, 'backup/2-backups');
  await choose('Restore files');
  const dialog = page.getByRole('dialog');
  for (const name of ['drive-scsi0', '1', 'etc'])
    await dialog.getByRole('button', { name, exact: true }).last().click();
  await dialog.getByText('motd').waitFor({ timeout: 60_000 });
  await screenshot(page, 'backup/3-files');
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    dialog.getByRole('link', { name: 'Download' }).click(),
  ]);
  expect(await readFile(await download.path(), 'utf8')).toBe('hello\n');
  await page.keyboard.press('Escape');
});

test('unpacks a disk from an archive to browse its files', async () => {
  await admin.run('POST', `${node.path}/vzdump`, { vmid, storage: 'local' });
  const [archive] = await admin.get<{ volid: string }[]>(`${node.path}/storage/local/content?content=backup`);
  await page.reload();
  await choose('Restore files', /^Actions for vzdump-/);
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: 'drive-scsi0', exact: true }).click();
  await dialog.getByRole('button', { name: 'Unpack disk' }).waitFor();
  await screenshot(page, 'backup/3-unpack');
  await dialog.getByRole('button', { name: 'Unpack disk' }).click();
  for (const name of ['1', 'etc']) await dialog.getByRole('button', { name, exact: true }).last().click();
  await dialog.getByText('motd').waitFor({ timeout: 60_000 });
  await page.keyboard.press('Escape');
  await admin.run('DELETE', `${node.path}/storage/local/content/${archive?.volid}`);
  await page.reload();
});

test('restores over the guest after confirmation and keeps the old disk in the trash', async () => {
  await admin.call('PUT', `${node.path}/qemu/${vmid}/config`, { memory: 256 });
  await choose('Restore');
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel(`Replace VM ${vmid} (web)`).check();
  const submit = dialog.getByRole('button', { name: 'Restore', exact: true });
  expect(await submit.isDisabled()).toBe(true);
  await dialog.locator('#confirm').fill('web');
  await screenshot(page, 'backup/4-restore');
  await pressInDialog(page, 'Restore');
  expect(await waitForTaskStatus('qmrestore')).toBe('OK');
  expect(await config()).toMatchObject({ memory: '128' });
  expect(await admin.get('/cluster/trash')).toMatchObject([{ kind: 'restore', vmid }]);
  await page.goto(`${node.url}/qemu/${vmid}/backups`);
  await choose('Verify');
  expect(await waitForTaskStatus('vzverify')).toBe('OK');
});

test('a test-only job checks the newest backups, and the page shows guests that were never boot-tested', async () => {
  await admin.call('DELETE', '/cluster/backup/default-backup');
  await page.goto(`${node.url}/datacenter/backups`);
  await page.getByRole('button', { name: 'Add backup job' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Storage', { exact: true }).selectOption('store');
  await dialog.getByLabel('Boot test after the backup').selectOption('all');
  await dialog.getByLabel('Test only').check();
  await screenshot(page, 'backup/5-job');
  await pressInDialog(page, 'Add');
  await page.getByRole('button', { name: /^Actions for/ }).click();
  await page.getByRole('menuitem', { name: 'Run now' }).click();
  // The job only verifies checksums, because the guest has no agent to report a successful boot.
  const status = await waitFor(
    async () => {
      const [task] = await admin.get<{ type: string; status?: string }[]>(`${node.path}/tasks`);
      return task?.type === 'vzdump' ? task.status : undefined;
    },
    { timeout: 120, every: 500, what: 'the end of the job' },
  );
  expect(status).toMatch(/^WARNINGS/);
  await page
    .getByRole('row')
    .getByRole('button', { name: /^Warnings/ })
    .waitFor();
  await page.getByRole('link', { name: 'Protection status' }).click();
  await page.getByText('Never tested').waitFor();
  await screenshot(page, 'backup/6-guests');
  expect(problems.filter((text) => !/has to be unpacked/.test(text))).toEqual([]);
});

test('shows the backup pages in Japanese', async () => {
  const session = await page.context().storageState();
  const { page: japanese } = await openPage(browser, { locale: 'ja-JP', session });
  await japanese.goto(`${node.url}/qemu/${vmid}/backups`);
  await japanese.getByRole('button', { name: '今すぐバックアップ' }).waitFor();
  await screenshot(japanese, 'backup/7-backups-ja');
  await japanese.goto(`${node.url}/datacenter/backups`);
  await japanese.getByText('スケジュール').first().waitFor();
  await screenshot(japanese, 'backup/8-jobs-ja');
});
