/**
 * Follows the order of the books on Proxmox VE in a browser, from the first login to failover and restore. It runs
 * on an unprepared `./ryokan lab`, and keeps the default of every field except the disk size.
 *
 * @module-tag safety
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { accessibilityFindings, openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import {
  chooseInMenu,
  connectedScreen,
  logInByForm,
  openSection,
  openView,
  pressInDialog,
  uploadInDialog,
} from '../support/browser/web-ui.ts';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildInstallerIso } from '../support/images/installer-iso.ts';
import { projectRoot } from '../support/node/node.ts';

const folder = newLabFolder();
const ryokan = (...words: string[]) => run(join(projectRoot, 'ryokan'), words, { timeout: 240_000 });
const lab = (...words: string[]) => ryokan('lab', ...words, '--data', folder);
const cluster = new LabCluster(folder);
const [first] = cluster.nodes as [LabNode];
/** For steps that wait for a task or for the cluster. */
const slow = { timeout: 90_000 };
/** Arguments of qemu-io for the data that must survive: a byte value, an offset and a length. */
const guestData = '-P 171 1M 64k';

let browser: Browser;
let page: Page;
let problems: string[];

beforeAll(async () => {
  await lab('up');
  browser = await openBrowser();
  ({ page, problems } = await openPage(browser, { viewport: { width: 1440, height: 900 } }));
});
afterAll(async () => {
  await browser?.close();
  await lab('down');
});

const button = (name: string) => page.getByRole('button', { name, exact: true });
const dialog = () => page.getByRole('dialog');
const text = (content: string) => page.getByRole('main').getByText(content, { exact: true }).first();
const open = (path: string) => page.goto(`${first.url}${path}`);
const followChecklist = async (name: string) => {
  await open('/datacenter/summary');
  await page.getByRole('link', { name, exact: true }).click();
};

async function inspect(name: string): Promise<void> {
  await screenshot(page, `walkthrough/${name}`);
  expect.soft(await accessibilityFindings(page), `accessibility of ${name}`).toEqual([]);
}

/** Returns the node on which the VM runs. */
async function runningOn(vmid: number): Promise<string | undefined> {
  const output = await first.cli(['pvesh', 'get', '/cluster/resources', '--output-format', 'json']);
  const rows = JSON.parse(output) as { vmid?: number; node?: string; status?: string }[];
  return rows.find((row) => row.vmid === vmid && row.status === 'running')?.node;
}

async function logIn(): Promise<void> {
  await logInByForm(page, { url: first.url ?? '', adminPassword: async () => cluster.password ?? '' });
  await text('3 online').waitFor();
  await text('First steps').waitFor();
  await inspect('01-first-login');
}

async function addBridge(): Promise<void> {
  await open('/node/pve2/summary');
  await openView(page, 'Network');
  await chooseInMenu(page, 'Add', 'Bridge');
  await dialog().getByLabel('Bridge ports').fill('eno1');
  await pressInDialog(page, 'Save');
  await page.locator('ins', { hasText: 'bridge-ports eno1' }).waitFor();
  await inspect('02-network-review');
  await button('Apply').click();
  await page.getByText('The node is reachable.').waitFor(slow);
  await button('Keep').click();
  await page.getByText('Network change on trial').waitFor({ state: 'detached', ...slow });
  await page.locator('.ry-network-box', { hasText: 'vmbr1' }).getByText('← eno1').waitFor();
  expect(await page.locator('ins').count()).toBe(0);
}

async function createRecoveryKeyAsRoot(): Promise<void> {
  await followChecklist('Set up the key');
  await text('sudo ryokan login-link').waitFor();
  expect(await button('Show node recovery key').isDisabled()).toBe(true);
  await page.goto((await ryokan('login-link', '--data', first.data)).stdout.trim());
  await page.waitForURL('**/datacenter/summary');
  await followChecklist('Set up the key');
  await button('Show node recovery key').click();
  await dialog().getByRole('button', { name: 'Show node recovery key' }).click();
  await pressInDialog(page, 'I have saved the key');
}

async function addBackupStorage(): Promise<void> {
  await openSection(page, 'Storage');
  await button('Add storage').click();
  await button('Next').click();
  await dialog().locator('#storage-name').fill('backups');
  await dialog().locator('#storage-path').fill(join(folder, 'backups'));
  await dialog().getByRole('checkbox', { name: 'Shared' }).check();
  await button('Next').click();
  await dialog().getByRole('checkbox', { name: 'Backups', exact: true }).check();
  for (const name of ['VM disks', 'Container volumes', 'ISO images'])
    await dialog().getByRole('checkbox', { name }).uncheck();
  await button('Next').click();
  await inspect('03-storage');
  await pressInDialog(page, 'Add');
}

async function createVm(): Promise<void> {
  const iso = await buildInstallerIso(testCacheDir());
  await open('/datacenter/summary');
  await button('Create VM').click();
  await page.getByRole('textbox', { name: 'Name', exact: true }).fill('web');
  await expect.poll(() => page.getByRole('spinbutton', { name: /VMID/ }).inputValue(), slow).toBe('100');
  await button('Next').click();
  await button('Upload').click();
  await uploadInDialog(page, iso.path);
  await expect.poll(() => page.getByRole('combobox', { name: 'ISO image' }).inputValue()).toContain('.iso');
  for (const step of ['OS', 'System', 'Disks', 'CPU', 'Memory', 'Network']) {
    await page.getByRole('heading', { name: step, level: 2 }).waitFor();
    await button('Next').click();
  }
  await page.getByRole('main').getByRole('button', { name: 'Create', exact: true }).click();
  await page.waitForURL('**/qemu/100/console', slow);
  await connectedScreen(page);
  await screenshot(page, 'walkthrough/04-console');
  const write = `qemu-io -d scsi0 "write ${guestData}"`;
  await first.cli(['pvesh', 'create', '/nodes/pve1/qemu/100/monitor', '--command', write]);
}

async function scheduleBackups(): Promise<void> {
  // The checklist asks for a job only if the default one is gone.
  await first.cli(['pvesh', 'delete', '/cluster/backup/default-backup']);
  await followChecklist('Schedule backups');
  await button('Add backup job').click();
  await expect.poll(() => dialog().getByLabel('Storage', { exact: true }).inputValue()).toBe('backups');
  await pressInDialog(page, 'Add');
  const job = page.getByRole('row').filter({ hasText: 'Every day at' });
  await job.getByRole('button', { name: /^Actions for/ }).click();
  await page.getByRole('menuitem', { name: 'Run now' }).click();
  await job.getByText(/Succeeded|Warnings|Failed/).waitFor(slow);
  await inspect('05-backup-job');
  expect(await job.textContent()).toContain('Succeeded');
}

async function migrate(): Promise<void> {
  await open('/qemu/100/summary');
  await chooseInMenu(page, 'More actions', 'Migrate');
  await dialog().getByLabel('Target node').selectOption('pve2');
  await pressInDialog(page, 'Migrate');
  await expect.poll(() => runningOn(100), { ...slow, interval: 1000 }).toBe('pve2');
}

async function enableHa(): Promise<void> {
  await open('/qemu/100/summary');
  await text('Backed up').waitFor();
  await button('Enable HA').click();
  await pressInDialog(page, 'Add');
  await text('Protected').waitFor(slow);
  await inspect('06-protected');
  // The page retries its confirmation of the network, and may query the old node as a migration ends.
  const expected = /connection is older than the change|qemu-server\/100\.conf' does not exist/;
  const unexpected = problems.filter((problem) => !expected.test(problem));
  expect.soft(unexpected, 'browser errors while all nodes are up').toEqual([]);
}

async function failOver(): Promise<void> {
  await open('/datacenter/summary');
  await text('3 online').waitFor();
  await lab('kill', 'pve2');
  await text('1 offline').waitFor(slow);
  await expect.poll(() => runningOn(100), { ...slow, interval: 1000 }).toMatch(/pve[13]/);
  await text('1 at risk').waitFor(slow);
  await inspect('07-node-down');
  await openSection(page, 'Cluster');
  await openView(page, 'High availability (HA)');
  const row = page.getByRole('row').filter({ hasText: 'web' });
  // The two remaining nodes would lose their quorum in another failure.
  await row.getByText('Cannot fail over').waitFor(slow);
  await inspect('08-failed-over');
}

async function restore(): Promise<void> {
  await open('/qemu/100/backups');
  await page.getByRole('button', { name: /^Actions for vzdump-/ }).click();
  await page.getByRole('menuitem', { name: 'Restore', exact: true }).click();
  await inspect('09-restore');
  await pressInDialog(page, 'Restore');
  const node = await runningOn(100);
  const restores = [
    'pvesh',
    'get',
    `/nodes/${node}/tasks`,
    '--typefilter',
    'qmrestore',
    '--output-format',
    'json',
  ];
  await expect
    .poll(async () => JSON.parse(await first.cli(restores)) as unknown, { ...slow, interval: 1000 })
    .toMatchObject([{ id: '101', status: 'OK' }]);
  await page.getByText('VM 101 (web)').first().waitFor();
}

/** qemu-io exits with an error if the data differs. */
async function expectGuestData(vmid: number): Promise<void> {
  const images = join(folder, `lab-shared/images/${vmid}`);
  const disk = join(images, readdirSync(images).find((name) => name.startsWith(`vm-${vmid}-disk-0.`)) ?? '');
  await run('qemu-io', ['--read-only', '--force-share', '-c', `read ${guestData}`, disk]);
}

async function restartNode(): Promise<void> {
  await open('/datacenter/summary');
  await lab('start', 'pve2');
  await text('3 online').waitFor(slow);
  expect(await new Machine('pve2', folder).ip('link', 'show', 'eno1')).toContain('master vmbr1');
  await text('Ready').waitFor(slow);
  await inspect('10-recovered');
}

test('leads from the first login to a VM that survives its node and is restored from a backup', async () => {
  onTestFailed(async () => void (await screenshot(page, 'walkthrough/failed')));
  await logIn();
  await addBridge();
  await createRecoveryKeyAsRoot();
  await addBackupStorage();
  await createVm();
  await scheduleBackups();
  await migrate();
  await enableHa();
  await failOver();
  await expectGuestData(100);
  await restore();
  await expectGuestData(101);
  await restartNode();
  expect(problems.filter((problem) => problem.startsWith('exception'))).toEqual([]);
}, 900_000);
